apiVersion: v1
kind: Service
metadata:
  name: {{json .Name}}
  namespace: {{json .Namespace}}
{{- if .Labels}}
  labels: {{json .Labels}}
{{- end}}
{{- if .Annotations}}
  annotations: {{json .Annotations}}
{{- end}}
spec:
  type: {{json .Type}}
  selector: {app: {{json .Selects}}}
  ipFamilyPolicy: {{json .IPFamilyPolicy}}
{{- if .IPFamilies}}
  ipFamilies: {{json .IPFamilies}}
{{- end}}
{{- if .ExternalTrafficPolicy}}
  externalTrafficPolicy: {{json .ExternalTrafficPolicy}}
{{- end}}
{{- if .TrafficDistribution}}
  trafficDistribution: {{json .TrafficDistribution}}
{{- end}}
{{- if .LoadBalancerClass}}
  loadBalancerClass: {{json .LoadBalancerClass}}
{{- end}}
{{- if .SessionAffinity}}
  sessionAffinity: ClientIP
{{- end}}
  ports:
  - {name: http, port: 80, targetPort: http{{if .NodePort}}, nodePort: {{.NodePort}}{{end}}}
  - {name: echo, port: 7000, targetPort: echo}
{{- if not .TCPOnly}}
  - {name: echo-udp, port: 7000, targetPort: echo-udp, protocol: UDP}
{{- end}}
  - {name: stream, port: 7001, targetPort: stream}
  - {name: grpc, port: 9000, targetPort: grpc}
