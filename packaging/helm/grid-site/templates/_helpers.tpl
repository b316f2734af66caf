{{- define "grid-site.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "grid-site.clusterMetadata" -}}
name: {{ .Release.Name | quote }}
labels:
  {{- include "grid-site.selector" . | nindent 2 }}
  app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "grid-site.metadata" -}}
{{ include "grid-site.clusterMetadata" . }}
namespace: {{ .Release.Namespace | quote }}
{{- end }}

{{- /* `helm upgrade --reuse-values` does not add the defaults of new values. */}}
{{- define "grid-site.agentPort" -}}
{{ .Values.ports.agent | default 9093 | int }}
{{- end }}

{{- define "grid-site.config" -}}
port = {{ int .Values.ports.signals }}
metrics = "[::]:{{ int .Values.ports.metrics }}"
agent_listen = "[::]:{{ include "grid-site.agentPort" . }}"
swim.port = {{ int .Values.ports.swim }}
{{- range $key, $value := .Values.swim }}
swim.{{ $key | quote }} = {{ int $value }}
{{- end }}
{{ .Values.config }}
{{- end }}
