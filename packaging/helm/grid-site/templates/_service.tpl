{{- /* One Service. Arguments: root, suffix, type and the names of its ports. */}}
{{- define "grid-site.service" }}
{{- $values := .root.Values }}
{{- $type := .type }}
{{- $annotations := dict }}
{{- if and (eq $type "LoadBalancer") (has "swim" .ports) (eq (len .ports) 1) }}
  {{- /* AWS's default, the classic load balancer, has no UDP. Other clouds ignore the annotation. */}}
  {{- $_ := set $annotations "service.beta.kubernetes.io/aws-load-balancer-type" "nlb" }}
{{- end }}
{{- $isAgent := has "agent" .ports }}
{{- if not $isAgent }}
  {{- $annotations = mergeOverwrite $annotations ($values.service.annotations | default dict) }}
{{- end }}
{{- range .ports }}
  {{- $annotations = mergeOverwrite $annotations (dig . "annotations" dict $values.service) }}
{{- end }}
{{- $metadata := include "grid-site.metadata" .root | fromYaml }}
---
apiVersion: v1
kind: Service
metadata:
  {{- merge (dict "name" (print $metadata.name .suffix) "annotations" $annotations) $metadata | toYaml | nindent 2 }}
spec:
  type: {{ quote $type }}
  {{- if ne $type "ClusterIP" }}
  # The daemon limits handshakes per source address, so it must see the real one.
  externalTrafficPolicy: Local
  {{- end }}
  {{- if eq $type "LoadBalancer" }}
  {{- if and $values.service.loadBalancerIP (not $isAgent) }}
  loadBalancerIP: {{ quote $values.service.loadBalancerIP }}
  {{- end }}
  {{- with $values.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  {{- end }}
  # No other pod could take the traffic, so readiness only reports.
  publishNotReadyAddresses: true
  selector:
    {{- include "grid-site.selector" .root | nindent 4 }}
  ports:
    {{- range $name := .ports }}
    - name: {{ $name }}
      port: {{ eq $name "agent" | ternary (include "grid-site.agentPort" $.root) (get $values.ports $name) | int }}
      targetPort: {{ $name }}
      protocol: {{ eq $name "swim" | ternary "UDP" "TCP" }}
      {{- with dig $name "nodePort" 0 $values.service }}
      {{- if eq $type "ClusterIP" }}
      {{- fail (printf "service.%s.nodePort needs the type NodePort or LoadBalancer" $name) }}
      {{- end }}
      nodePort: {{ int . }}
      {{- end }}
    {{- end }}
{{- end }}
