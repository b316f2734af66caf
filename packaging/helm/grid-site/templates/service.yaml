apiVersion: v1
kind: Service
metadata:
  {{- include "grid-site.metadata" . | nindent 2 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type | quote }}
  {{- if ne .Values.service.type "ClusterIP" }}
  # The daemon limits handshakes per source address, so it must see the real one.
  externalTrafficPolicy: Local
  {{- end }}
  selector:
    {{- include "grid-site.selector" . | nindent 4 }}
  # The metrics port is left out, because it has no authentication.
  ports:
    - name: signals
      port: {{ int .Values.ports.signals }}
      targetPort: signals
    - name: swim
      port: {{ int .Values.ports.swim }}
      targetPort: swim
      protocol: UDP
