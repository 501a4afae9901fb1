{{- include "herald.addedValues" . }}
{{- $program := dict "root" $ "program" "controller" }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: herald-controller
  namespace: {{ .Release.Namespace }}
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/component: controller
    {{- include "herald.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.controller.replicas }}
  selector:
    matchLabels: {app.kubernetes.io/name: herald, app.kubernetes.io/component: controller}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: herald
        app.kubernetes.io/component: controller
        heraldlb.io/manifest-revision: "6"
        {{- with .Values.controller.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with .Values.controller.podAnnotations }}
      annotations: {{ toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: herald-controller
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{ toYaml . | nindent 6 }}
      {{- end }}
      priorityClassName: {{ .Values.controller.priorityClassName }}
      terminationGracePeriodSeconds: 10
      {{- with .Values.controller.nodeSelector }}
      nodeSelector: {{ toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.controller.affinity }}
      affinity: {{ toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.controller.topologySpreadConstraints }}
      topologySpreadConstraints: {{ toYaml . | nindent 6 }}
      {{- end }}
      {{- with .Values.controller.tolerations }}
      tolerations: {{ toYaml . | nindent 6 }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
      - name: controller
        image: {{ include "herald.image" $program }}
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        env: {{- include "herald.env" $program | nindent 8 }}
        ports:
        - {name: metrics, containerPort: {{ (include "herald.metrics" $program | fromJson).port }}}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        {{- include "herald.probes" $program | nindent 8 }}
        resources: {{ toYaml .Values.controller.resources | nindent 10 }}
        {{- if .Values.metrics.tlsSecret }}
        volumeMounts:
        - {name: metrics-tls, mountPath: /etc/herald/metrics-tls, readOnly: true}
      volumes:
      - name: metrics-tls
        secret: {secretName: {{ .Values.metrics.tlsSecret }}}
      {{- end }}
---
# A drain of nodes takes one controller at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: herald-controller
  namespace: {{ .Release.Namespace }}
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/component: controller
    {{- include "herald.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow # controllers that wait for their configuration are not ready, and must not stop a drain
  selector:
    matchLabels: {app.kubernetes.io/name: herald, app.kubernetes.io/component: controller}
