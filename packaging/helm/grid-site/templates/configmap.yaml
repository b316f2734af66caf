apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "grid-site.metadata" . | nindent 2 }}
data:
  daemon.toml: |
    {{- include "grid-site.config" . | nindent 4 }}
