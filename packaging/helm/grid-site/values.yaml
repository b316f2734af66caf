# Required: the names of the GridNetwork (the mesh) and of this cluster's GridSite.
network: ""
site: ""

image:
  # Required. Build the image with packaging/Containerfile.
  repository: ""
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The API group of the installed definitions.
apiGroup: grid.praxis-proxy.io

# Further objects in the release's namespace that the daemon may read. It can always read the Secrets that
# `grid signals render --secrets` creates.
extraSecrets: []
extraConfigMaps: []

# HOST[:PORT] at which other sites reach this site's SWIM port. Default: the host in its GridSite.
advertise: ""

# The signals and SWIM ports must be the same at every site.
ports:
  signals: 9091
  swim: 7946
  metrics: 9092

# probe_interval_ms and suspicion_ms.
swim: {}

# TOML tables for the daemon's configuration: [settings], [routing], [scrape.NAME] and [[watch]].
config: ""

service:
  # Sites outside the cluster need LoadBalancer, or another route to the signals and SWIM ports.
  type: ClusterIP
  annotations: {}

resources:
  requests:
    cpu: 50m
    memory: 64Mi
  limits:
    memory: 512Mi

podSecurityContext:
  runAsNonRoot: true
  seccompProfile:
    type: RuntimeDefault
podAnnotations: {}
nodeSelector: {}
tolerations: []

# A gateway that runs as a sidecar finds the overlay files in the volume `state`.
extraContainers: []
extraVolumes: []
extraVolumeMounts: []
