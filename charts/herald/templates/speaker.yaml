{{- include "herald.addedValues" . }}
{{- $program := dict "root" $ "program" "speaker" }}
{{- $container := include "herald.steering" .Values | fromJson }}
{{- $kernel := or $container.steers $container.returns }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: herald-speaker
  namespace: {{ .Release.Namespace }}
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/component: speaker
    {{- include "herald.labels" . | nindent 4 }}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: herald, app.kubernetes.io/component: speaker}
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: {{ .Values.speaker.maxUnavailable }}}}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: herald
        app.kubernetes.io/component: speaker
        heraldlb.io/manifest-revision: "6"
        {{- with .Values.speaker.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with .Values.speaker.podAnnotations }}
      annotations: {{ toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: herald-speaker
      hostNetwork: true
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{ toYaml . | nindent 6 }}
      {{- end }}
      priorityClassName: {{ .Values.speaker.priorityClassName }}
      terminationGracePeriodSeconds: 10
      {{- with .Values.speaker.nodeSelector }}
      nodeSelector: {{ toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.speaker.affinity }}
      affinity: {{ toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.speaker.tolerations }}
      tolerations: {{ toYaml . | nindent 6 }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
      - name: speaker
        image: {{ include "herald.image" $program }}
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        env: {{- include "herald.env" $program | nindent 8 }}
        {{- $gossip := include "herald.port" (list (include "herald.variables" $program | fromJson).HERALD_GOSSIP_BIND 7947) }}
        ports:
        - {name: metrics, containerPort: {{ (include "herald.metrics" $program | fromJson).port }}}
        - {name: gossip-tcp, containerPort: {{ $gossip }}, protocol: TCP}
        - {name: gossip-udp, containerPort: {{ $gossip }}, protocol: UDP}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL], add: [NET_RAW{{ if .Values.bgp.passive }}, NET_BIND_SERVICE{{ end }}]}
        {{- include "herald.probes" $program | nindent 8 }}
        resources: {{ toYaml .Values.speaker.resources | nindent 10 }} # no CPU limit: a throttled speaker looks dead to its peers
        {{- if or .Values.metrics.tlsSecret $kernel }}
        volumeMounts:
        {{- end }}
        {{- if .Values.metrics.tlsSecret }}
        - {name: metrics-tls, mountPath: /etc/herald/metrics-tls, readOnly: true}
        {{- end }}
        {{- if $kernel }}
        - {name: steering, mountPath: /run/herald}
      - name: steering
        image: {{ include "herald.image" $program }}
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        args: [steer{{ if not $container.steers }}, --steer-connections=false{{ end }}]
        env:
        - {name: HERALD_HEALTH_BIND, value: "127.0.0.1:{{ .Values.steering.healthPort }}"}
        {{- if not $container.returns }}
        - {name: HERALD_RETURN_PATH, value: "false"}
        {{- end }}
        # A container that hangs is restarted within 20 s, before its addresses move.
        livenessProbe:
          httpGet: {host: 127.0.0.1, port: {{ .Values.steering.healthPort }}, path: /healthz}
          periodSeconds: 5
          timeoutSeconds: 3
          terminationGracePeriodSeconds: 1
        volumeMounts:
        - {name: steering, mountPath: /run/herald}
        # In place of the pod's token for the API server, which this container does not need.
        - {name: steering, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, subPath: no-token, readOnly: true}
        securityContext:
          runAsGroup: 0 # reads which tables iptables-legacy has
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL], add: [NET_ADMIN, NET_RAW]}
        resources: {{ toYaml .Values.steering.resources | nindent 10 }}
        {{- end }}
      {{- if or .Values.metrics.tlsSecret $kernel }}
      volumes:
      {{- end }}
      {{- if .Values.metrics.tlsSecret }}
      - name: metrics-tls
        secret: {secretName: {{ .Values.metrics.tlsSecret }}}
      {{- end }}
      {{- if $kernel }}
      - {name: steering, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
      {{- end }}
