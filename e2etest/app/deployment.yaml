apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{json .Name}}
  namespace: {{json .Namespace}}
  labels: {app: {{json .Name}}}
spec:
  replicas: {{.Replicas}}
  selector:
    matchLabels: {app: {{json .Name}}}
  template:
    metadata:
      labels: {app: {{json .Name}}}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: {{.GraceSeconds}}
{{- if .NodeSelector}}
      nodeSelector: {{json .NodeSelector}}
{{- end}}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels: {app: {{json .Name}}}
      containers:
      - name: testapp
        image: {{json .Image}}
        imagePullPolicy: IfNotPresent
        env:
        - name: NODE_NAME
          valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
{{- if .TerminationDelay}}
        - name: TERMINATION_DELAY
          value: {{json .TerminationDelay.String}}
{{- end}}
{{- if .StreamInterval}}
        - name: STREAM_INTERVAL
          value: {{json .StreamInterval.String}}
{{- end}}
{{- if .KeepAlive}}
        - name: KEEPALIVE
          value: {{json .KeepAlive.String}}
{{- end}}
        ports:
        - {name: http, containerPort: 8080}
        - {name: echo, containerPort: 7000}
        - {name: echo-udp, containerPort: 7000, protocol: UDP}
        - {name: stream, containerPort: 7001}
        - {name: grpc, containerPort: 9000}
        readinessProbe:
          httpGet: {path: /readyz, port: http}
          periodSeconds: 1
          failureThreshold: {{.ReadinessFailures}}
        livenessProbe:
          httpGet: {path: /healthz, port: http}
          periodSeconds: 10
          timeoutSeconds: 5
        resources:
          requests: {cpu: 50m, memory: 16Mi}
          limits: {memory: 128Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
