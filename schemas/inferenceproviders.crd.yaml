apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  labels:
    app.kubernetes.io/managed-by: grid
  name: inferenceproviders.grid.praxis-proxy.io
spec:
  group: grid.praxis-proxy.io
  names:
    kind: InferenceProvider
    listKind: InferenceProviderList
    plural: inferenceproviders
    shortNames:
    - infp
    singular: inferenceprovider
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: ".spec.gridNetworkRef"
      name: Network
      type: string
    - jsonPath: ".spec.endpoint"
      name: Endpoint
      type: string
    - jsonPath: ".metadata.creationTimestamp"
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "A model server or pool."
        properties:
          spec:
            description: "The desired state of the provider."
            properties:
              backendKind:
                description: "The provider's placement, such as local."
                maxLength: 253
                type: string
              clusterName:
                description: "The gateway's name for the backend."
                type: string
              endpoint:
                description: "The provider's base URL."
                type: string
              gridNetworkRef:
                description: "The GridNetwork that the provider belongs to."
                maxLength: 253
                minLength: 1
                pattern: "^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$"
                type: string
              metricsConfig:
                description: "Scrape settings. Without them, the provider is not scraped."
                properties:
                  path:
                    description: "The path of the metrics endpoint. Default: /metrics."
                    type: string
                  poolName:
                    description: "Selects samples by their name label."
                    type: string
                  queueCapacity:
                    description: "The queue depth at which the provider is full."
                    minimum: 1
                    type: integer
                  signalNames:
                    description: "Metrics that take precedence over the built-in ones."
                    properties:
                      healthy:
                        description: "The metric that is 1 while the provider is ready."
                        type: string
                      kvCacheUtilization:
                        description: "The metric with the fraction of the KV cache in use."
                        type: string
                      queueDepth:
                        description: "The metric with the number of queued requests."
                        type: string
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                type: object
                x-kubernetes-preserve-unknown-fields: true
              models:
                description: "The models that the provider serves."
                items:
                  description: "A model."
                  properties:
                    name:
                      description: "The model's name."
                      type: string
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                type: array
              providerKind:
                description: "The provider's API, such as self_hosted."
                maxLength: 253
                type: string
              siteSelector:
                description: "The sites that host the provider."
                properties:
                  matchLabels:
                    additionalProperties:
                      type: string
                    description: "The labels that a GridSite must have."
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                type: object
                x-kubernetes-preserve-unknown-fields: true
              trafficPolicy:
                description: "Administrative limits on the provider's traffic."
                properties:
                  drain:
                    description: "Whether the provider gets no new sessions."
                    type: boolean
                type: object
                x-kubernetes-preserve-unknown-fields: true
            required:
            - gridNetworkRef
            - endpoint
            type: object
            x-kubernetes-preserve-unknown-fields: true
          status:
            description: "The observed state of the provider."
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
