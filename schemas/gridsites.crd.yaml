apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  labels:
    app.kubernetes.io/managed-by: grid
  name: gridsites.grid.praxis-proxy.io
spec:
  group: grid.praxis-proxy.io
  names:
    kind: GridSite
    listKind: GridSiteList
    plural: gridsites
    shortNames:
    - gs
    singular: gridsite
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: ".spec.gridNetworkRef"
      name: Network
      type: string
    - jsonPath: ".spec.region"
      name: Region
      type: string
    - jsonPath: ".metadata.creationTimestamp"
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "A site in the mesh."
        properties:
          spec:
            description: "The desired state of the site."
            properties:
              gatewayEndpoint:
                description: "The endpoint of the site's gateway."
                properties:
                  address:
                    description: "The gateway's host and port."
                    maxLength: 262
                    pattern: "^(\\[[0-9a-fA-F:.]+\\]|[^:/\\s]+):[0-9]{1,5}$"
                    type: string
                  tls:
                    description: "TLS settings for connections to the gateway."
                    properties:
                      mode:
                        description: "Mutual TLS, or none."
                        enum:
                        - Mutual
                        - Plaintext
                        type: string
                      serverName:
                        description: "The DNS name in the server's certificate. Must not be an IP address."
                        maxLength: 253
                        minLength: 1
                        type: string
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                required:
                - address
                type: object
                x-kubernetes-preserve-unknown-fields: true
              gridNetworkRef:
                description: "The GridNetwork that the site belongs to."
                maxLength: 253
                minLength: 1
                pattern: "^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$"
                type: string
              region:
                description: "The site's region."
                maxLength: 253
                type: string
              signalsEndpoint:
                description: "The endpoint at which peers poll the site."
                properties:
                  address:
                    description: "The host and port."
                    maxLength: 262
                    type: string
                type: object
                x-kubernetes-preserve-unknown-fields: true
              trust:
                description: "How peers authenticate the site."
                properties:
                  canonicalFingerprints:
                    description: "SHA-256 of the site's DER-encoded leaf certificate. During a renewal, lists both the current and the next certificate."
                    items:
                      pattern: "^[0-9a-f]{64}$"
                      type: string
                    maxItems: 2
                    minItems: 1
                    type: array
                type: object
                x-kubernetes-preserve-unknown-fields: true
              zone:
                description: "The site's zone within the region."
                maxLength: 253
                type: string
            required:
            - gridNetworkRef
            type: object
            x-kubernetes-preserve-unknown-fields: true
          status:
            description: "The observed state of the site."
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
