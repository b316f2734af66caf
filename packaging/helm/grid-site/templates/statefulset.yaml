{{- $site := required "set `site` to the name of this cluster's GridSite" .Values.site -}}
{{- $image := required "set `image.repository` to an image built from packaging/Containerfile" .Values.image.repository -}}
{{- if gt (len .Release.Name) 52 }}
{{- fail "the release name must have at most 52 characters, or the StatefulSet cannot label its pod" }}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "grid-site.metadata" . | nindent 2 }}
spec:
  # A site is one SWIM member. Unlike a Deployment, a StatefulSet replaces a pod only after it has ended.
  replicas: 1
  serviceName: {{ .Release.Name | quote }}
  # Otherwise an upgrade would wait for a failing pod to become ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "grid-site.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "grid-site.selector" . | nindent 8 }}
      annotations:
        checksum/config: {{ include "grid-site.config" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ .Release.Name | quote }}
      enableServiceLinks: false
      securityContext: {{ toJson .Values.podSecurityContext }}
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      containers:
        - name: site
          image: {{ printf "%s:%v" $image (.Values.image.tag | default .Chart.AppVersion) | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy | quote }}
          args:
            - site
            - run
            - --kubernetes
            - {{ printf "--site=%v" $site | quote }}
            - {{ printf "--group=%s" .Values.apiGroup | quote }}
            - --config=/etc/grid/daemon.toml
            - --log=json
            {{- with .Values.advertise }}
            - {{ printf "--advertise=%s" . | quote }}
            {{- end }}
          ports:
            - name: signals
              containerPort: {{ int .Values.ports.signals }}
            - name: swim
              containerPort: {{ int .Values.ports.swim }}
              protocol: UDP
            - name: metrics
              containerPort: {{ int .Values.ports.metrics }}
            - name: agent
              containerPort: {{ include "grid-site.agentPort" . }}
          startupProbe:
            httpGet: { path: /metrics, port: metrics }
            periodSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /metrics, port: metrics }
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /ready, port: metrics }
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{ toJson .Values.resources }}
          securityContext:
            # The kubelet takes only the user from the image, and the runtime then falls back to group 0.
            runAsGroup: {{ dig "runAsGroup" 65532 (.Values.podSecurityContext | default dict) | int }}
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: config
              mountPath: /etc/grid
              readOnly: true
            - name: state
              mountPath: /var/lib/grid-site
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- with .Values.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ .Release.Name | quote }}
        - name: state
          emptyDir: {}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
