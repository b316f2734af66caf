{{- $network := required "set `network` to the name of the GridNetwork" .Values.network | toString -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "grid-site.metadata" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- include "grid-site.clusterMetadata" . | nindent 2 }}
rules:
  - apiGroups: [{{ .Values.apiGroup | quote }}]
    resources: [gridnetworks, gridsites, inferenceproviders]
    verbs: [list, watch]
  - apiGroups: [{{ .Values.apiGroup | quote }}]
    resources: [gridnetworks]
    resourceNames: [{{ $network | quote }}]
    verbs: [get]
  - apiGroups: [{{ .Values.apiGroup | quote }}]
    resources: [gridnetworks/status]
    resourceNames: [{{ $network | quote }}]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  {{- include "grid-site.clusterMetadata" . | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ .Release.Name | quote }}
subjects:
  - kind: ServiceAccount
    name: {{ .Release.Name | quote }}
    namespace: {{ .Release.Namespace | quote }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "grid-site.metadata" . | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames:
      {{- range list "ca" "site" "swim" }}
      - {{ printf "grid-%s-%s" $network . | quote }}
      {{- end }}
      {{- range .Values.extraSecrets }}
      - {{ quote . }}
      {{- end }}
    verbs: [get]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames:
      - {{ .Values.swimSecret | default (printf "grid-%s-swim" $network) | quote }}
    verbs: [get, list, watch]
  {{- with .Values.extraConfigMaps }}
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: {{ toStrings . | toJson }}
    verbs: [get]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "grid-site.metadata" . | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ .Release.Name | quote }}
subjects:
  - kind: ServiceAccount
    name: {{ .Release.Name | quote }}
    namespace: {{ .Release.Namespace | quote }}
