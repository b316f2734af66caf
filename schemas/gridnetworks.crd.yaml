apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  labels:
    app.kubernetes.io/managed-by: grid
  name: gridnetworks.grid.praxis-proxy.io
spec:
  group: grid.praxis-proxy.io
  names:
    kind: GridNetwork
    listKind: GridNetworkList
    plural: gridnetworks
    shortNames:
    - gnw
    singular: gridnetwork
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: ".spec.signalTransport.mode"
      name: Mode
      type: string
    - jsonPath: ".spec.peerTrust.mode"
      name: Trust
      type: string
    - jsonPath: ".status.conditions[?(@.type==\"GatewayAgesRejected\")].status"
      name: Rejected
      type: string
    - jsonPath: ".status.conditions[?(@.type==\"GatewayAgesRejected\")].reason"
      name: Reason
      type: string
    - jsonPath: ".metadata.creationTimestamp"
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "A mesh of sites that exchange provider load signals."
        properties:
          spec:
            description: "The desired state of the network."
            properties:
              gridId:
                description: "The network's ID."
                maxLength: 253
                type: string
              metricsRefreshInterval:
                description: "How often metrics are refreshed: whole seconds, or 1000 ms or more."
                maxLength: 13
                pattern: "^([1-9][0-9]*s|[1-9][0-9]{3,}ms)$"
                type: string
              peerTrust:
                description: "How sites authenticate each other. Default: pin."
                properties:
                  mode:
                    description: "pin: by the fingerprints of a GridSite; spiffe: by chain and SPIFFE identity."
                    enum:
                    - pin
                    - spiffe
                    type: string
                required:
                - mode
                type: object
                x-kubernetes-preserve-unknown-fields: true
              region:
                description: "The site's region."
                maxLength: 253
                type: string
              routingPolicy:
                description: "geographyFirst (the default) or scoreFirst."
                maxLength: 253
                type: string
              scoringPolicy:
                description: "How providers are scored."
                properties:
                  strategy:
                    description: "noMetrics (the default), queueDepth or kvCachePressure."
                    maxLength: 253
                    type: string
                type: object
                x-kubernetes-preserve-unknown-fields: true
              seeds:
                description: "SWIM seed addresses: host:port, [v6]:port, or a DNS name."
                items:
                  maxLength: 260
                  minLength: 1
                  type: string
                maxItems: 1024
                type: array
              signalTransport:
                description: "How sites exchange provider load. SWIM membership runs in both modes. Default: gossip."
                properties:
                  mode:
                    description: "gossip: samples spread over the SWIM and CRDT overlay; poll: each site serves its signals and polls its peers. Read once at startup."
                    enum:
                    - gossip
                    - poll
                    type: string
                required:
                - mode
                type: object
                x-kubernetes-preserve-unknown-fields: true
              swim:
                description: "SWIM's settings."
                properties:
                  gossipNodes:
                    description: "How many members probe indirectly."
                    format: int64
                    maximum: 4294967295
                    minimum: 0
                    type: integer
                  probeInterval:
                    description: "How often a member probes."
                    maxLength: 11
                    pattern: "^[1-9][0-9]*s$"
                    type: string
                  suspicionTimeout:
                    description: "How long a member is suspected before it counts as dead."
                    maxLength: 11
                    pattern: "^[1-9][0-9]*s$"
                    type: string
                type: object
                x-kubernetes-preserve-unknown-fields: true
              tls:
                description: "References to the network's Secrets."
                properties:
                  caSecretRef:
                    description: "The network's CA certificate."
                    properties:
                      key:
                        description: "The key within the Secret. Default: the standard key for the Secret's type."
                        maxLength: 253
                        minLength: 1
                        pattern: "^[-._a-zA-Z0-9]+$"
                        type: string
                      name:
                        description: "The Secret's name."
                        maxLength: 253
                        minLength: 1
                        pattern: "^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$"
                        type: string
                      namespace:
                        description: "The Secret's namespace."
                        maxLength: 253
                        minLength: 1
                        pattern: "^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$"
                        type: string
                    required:
                    - name
                    - namespace
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  siteSecretRef:
                    description: "The site's own certificate and key."
                    properties:
                      key:
                        description: "The key within the Secret. Default: the standard key for the Secret's type."
                        maxLength: 253
                        minLength: 1
                        pattern: "^[-._a-zA-Z0-9]+$"
                        type: string
                      name:
                        description: "The Secret's name."
                        maxLength: 253
                        minLength: 1
                        pattern: "^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$"
                        type: string
                      namespace:
                        description: "The Secret's namespace."
                        maxLength: 253
                        minLength: 1
                        pattern: "^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$"
                        type: string
                    required:
                    - name
                    - namespace
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  swimKeySecretRef:
                    description: "The 32-byte key that encrypts SWIM messages."
                    properties:
                      key:
                        description: "The key within the Secret. Default: the standard key for the Secret's type."
                        maxLength: 253
                        minLength: 1
                        pattern: "^[-._a-zA-Z0-9]+$"
                        type: string
                      name:
                        description: "The Secret's name."
                        maxLength: 253
                        minLength: 1
                        pattern: "^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$"
                        type: string
                      namespace:
                        description: "The Secret's namespace."
                        maxLength: 253
                        minLength: 1
                        pattern: "^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$"
                        type: string
                    required:
                    - name
                    - namespace
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                type: object
                x-kubernetes-preserve-unknown-fields: true
              zone:
                description: "The site's zone within the region."
                maxLength: 253
                type: string
            type: object
            x-kubernetes-preserve-unknown-fields: true
          status:
            description: "The observed state of the network."
            properties:
              conditions:
                description: "The conditions. GatewayAgesRejected is True while a gateway rejects signals."
                items:
                  description: "One aspect of the state."
                  properties:
                    lastTransitionTime:
                      description: "When the status last changed."
                      format: date-time
                      type: string
                    message:
                      description: "A human-readable explanation."
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: "The spec generation that this condition reflects."
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: "A machine-readable reason."
                      maxLength: 1024
                      minLength: 1
                      pattern: "^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$"
                      type: string
                    status:
                      description: "The status of the condition."
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: "The condition type."
                      maxLength: 316
                      pattern: "^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$"
                      type: string
                  required:
                  - type
                  - status
                  - reason
                  - message
                  - lastTransitionTime
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              gatewayAgeReportOverflow:
                description: "Whether a gateway process was ever refused for lack of room."
                type: boolean
              gatewayAgeReports:
                description: "The latest report of each gateway process, sorted by epoch."
                items:
                  properties:
                    epoch:
                      description: "A random ID generated when the process starts."
                      pattern: "^[0-9a-f]{32}$"
                      type: string
                    receivedAt:
                      description: "When the report was received."
                      format: date-time
                      type: string
                    rejected:
                      description: "Whether the process has an active rejection."
                      type: boolean
                    replica:
                      description: "The name of the process, for diagnostics only."
                      maxLength: 128
                      pattern: "^[A-Za-z0-9._-]+$"
                      type: string
                    reportedRejected:
                      description: "The rejected flag as the process sent it."
                      type: boolean
                    sequence:
                      description: "The sequence number of the report."
                      format: int64
                      minimum: 1
                      type: integer
                    skew:
                      description: "The number of rows that the process has dropped for their timestamps."
                      format: int64
                      minimum: 0
                      type: integer
                  required:
                  - replica
                  - epoch
                  - sequence
                  - skew
                  - rejected
                  - reportedRejected
                  - receivedAt
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                maxItems: 128
                type: array
                x-kubernetes-list-type: atomic
              observedGeneration:
                description: "The spec generation that this status reflects."
                format: int64
                minimum: 0
                type: integer
            type: object
            x-kubernetes-preserve-unknown-fields: true
        required:
        - spec
        type: object
        x-kubernetes-preserve-unknown-fields: true
    served: true
    storage: true
    subresources:
      status: {}
