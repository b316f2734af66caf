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
# The Secret with the SWIM key, which the daemon also watches. Default: grid-NETWORK-swim.
swimSecret: ""

# HOST[:PORT] at which other sites reach this site's SWIM port. Default: the host in its GridSite.
advertise: ""

# The signals and SWIM ports must be the same at every site.
ports:
  signals: 9091
  swim: 7946
  metrics: 9092
  # Answers HAProxy's agent checks if the mesh declares `agent` in [signals.routing].
  agent: 9093

# probe_interval_ms and suspicion_ms.
swim: {}

# TOML tables for the daemon's configuration: [settings], [routing], [scrape.NAME] and [[watch]].
config: ""

service:
  # Sites outside the cluster need LoadBalancer, or another route to the signals and SWIM ports.
  type: ClusterIP
  annotations: {}
  # With LoadBalancer, the SWIM port gets its own Service, RELEASE-swim, because the default controllers of AWS and GCE
  # reject TCP and UDP together. true keeps both ports in one Service. Default: true only for an installed load balancer
  # that already serves both.
  mixedProtocols: null
  # A reserved address. On GCE, both load balancers can share it.
  loadBalancerIP: ""
  loadBalancerSourceRanges: []
  # A nodePort of 0 lets Kubernetes choose. A port's annotations are added to the Service that has the port.
  signals:
    enabled: true
    nodePort: 0
    annotations: {}
  swim:
    enabled: true
    nodePort: 0
    annotations: {}
  # The Service RELEASE-agent. The agent has no authentication.
  agent:
    enabled: true
    type: ClusterIP
    nodePort: 0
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
