{{- $service := .Values.service }}
{{- $isBalanced := eq $service.type "LoadBalancer" }}
{{- $isMixed := $service.mixedProtocols }}
{{- if and $isBalanced (kindIs "invalid" $isMixed) }}
  {{- /* An upgrade must not move the SWIM port of a working load balancer to a new address. */}}
  {{- $installed := lookup "v1" "Service" .Release.Namespace .Release.Name }}
  {{- $isMixed = and (dig "status" "loadBalancer" "ingress" list $installed) (gt (len (dig "spec" "ports" list $installed)) 1) }}
{{- end }}
{{- $main := list }}
{{- if dig "signals" "enabled" true $service }}
  {{- $main = append $main "signals" }}
{{- end }}
{{- if dig "swim" "enabled" true $service }}
  {{- if and $isBalanced (not $isMixed) }}
    {{- include "grid-site.service" (dict "root" . "suffix" "-swim" "type" $service.type "ports" (list "swim")) }}
  {{- else }}
    {{- $main = append $main "swim" }}
  {{- end }}
{{- end }}
{{- if $main }}
  {{- include "grid-site.service" (dict "root" . "suffix" "" "type" $service.type "ports" $main) }}
{{- end }}
{{- /* The agent has no authentication, so it does not follow service.type. The metrics port has no Service. */}}
{{- if dig "agent" "enabled" true $service }}
  {{- include "grid-site.service" (dict "root" . "suffix" "-agent" "type" (dig "agent" "type" "ClusterIP" $service) "ports" (list "agent")) }}
{{- end }}
