{{/* Labels that every object has. */}}
{{- define "herald.labels" -}}
app.kubernetes.io/part-of: herald
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{/*
With `helm upgrade --reuse-values` the values are those of the chart that is installed, so those that came later are absent. This gives them
their defaults. An earlier value that is absent was deleted by the user, and stays so.
*/}}
{{- define "herald.addedValues" -}}
{{- $defaults := .Files.Get "files/values.yaml" | fromYaml }}
{{- range $path := list "steering.enabled" "steering.healthPort" "steering.resources" "returnPath.enabled" "controller.topologySpreadConstraints" }}
{{- $group := splitList "." $path | first }}
{{- $name := splitList "." $path | last }}
{{- if not (hasKey $.Values $group) }}{{ $_ := set $.Values $group dict }}{{ end }}
{{- if not (hasKey (get $.Values $group) $name) }}{{ $_ := set (get $.Values $group) $name (get (get $defaults $group) $name) }}{{ end }}
{{- end }}
{{- end }}

{{/* What the steering container does, as JSON, for the values. The speakers' pods have it if one of the two is true. */}}
{{- define "herald.steering" -}}
{{- $requested := eq (toString .steering.enabled) "true" }}
{{- $byDefault := and (eq (toString .steering.enabled) "auto") (not .observe) }}
{{- toJson (dict "steers" (or $requested $byDefault) "returns" (or $requested .returnPath.enabled)) }}
{{- end }}

{{/* The image of a program: (dict "root" $ "program" "speaker"). */}}
{{- define "herald.image" -}}
{{- $values := .root.Values }}
{{- $own := get (get $values .program) "image" }}
{{- $own | default (printf "%s/herald-%s:%s" $values.image.registry .program ($values.image.tag | default .root.Chart.AppVersion)) }}
{{- end }}

{{/*
The variables of a program, by name, as JSON: (dict "root" $ "program" "speaker"). Those of its `env` come last, and replace what the
chart says.
*/}}
{{- define "herald.variables" -}}
{{- $values := .root.Values }}
{{- $env := dict }}
{{- if eq .program "controller" }}
{{- $_ := set $env "HERALD_METRICS_BIND" ":7480" }}
{{- with $values.lbClass }}{{ $_ := set $env "HERALD_LB_CLASS" . }}{{ end }}
{{- else }}
{{- $_ := set $env "HERALD_METRICS_BIND" ":7481" }}
{{- $_ := set $env "HERALD_NODE_NAME" (dict "valueFrom" (dict "fieldRef" (dict "apiVersion" "v1" "fieldPath" "spec.nodeName"))) }}
{{- $_ := set $env "HERALD_POD_NAME" (dict "valueFrom" (dict "fieldRef" (dict "apiVersion" "v1" "fieldPath" "metadata.name"))) }}
{{- if ne $values.failureDetection "fast" }}{{ $_ := set $env "HERALD_FAILURE_DETECTION" $values.failureDetection }}{{ end }}
{{- $container := include "herald.steering" $values | fromJson }}
{{- if or $container.steers $container.returns }}{{ $_ := set $env "HERALD_STEERING_SOCKET" "/run/herald/steering.sock" }}{{ end }}
{{- if not $values.bgp.enabled }}{{ $_ := set $env "HERALD_BGP" "false" }}{{ end }}
{{- end }}
{{- if ne $values.configSource "crd" }}{{ $_ := set $env "HERALD_CONFIG_SOURCE" $values.configSource }}{{ end }}
{{- if $values.observe }}{{ $_ := set $env "HERALD_OBSERVE" "true" }}{{ end }}
{{- if ne $values.log.level "info" }}{{ $_ := set $env "HERALD_LOG_LEVEL" $values.log.level }}{{ end }}
{{- if ne $values.log.format "logfmt" }}{{ $_ := set $env "HERALD_LOG_FORMAT" $values.log.format }}{{ end }}
{{- if ne $values.metrics.auth "none" }}{{ $_ := set $env "HERALD_METRICS_AUTH" $values.metrics.auth }}{{ end }}
{{- if $values.metrics.perService }}{{ $_ := set $env "HERALD_METRICS_PER_SERVICE" "true" }}{{ end }}
{{- if $values.metrics.tlsSecret }}
{{- $_ := set $env "HERALD_METRICS_TLS_CERT_FILE" "/etc/herald/metrics-tls/tls.crt" }}
{{- $_ := set $env "HERALD_METRICS_TLS_KEY_FILE" "/etc/herald/metrics-tls/tls.key" }}
{{- end }}
{{- range $name, $value := get (get $values .program) "env" }}{{ $_ := set $env $name $value }}{{ end }}
{{- toJson $env }}
{{- end }}

{{/* The same as the `env` of a container. */}}
{{- define "herald.env" -}}
{{- range $name, $value := include "herald.variables" . | fromJson }}
- name: {{ $name }}
  {{- if kindIs "map" $value }}
  {{- toYaml $value | nindent 2 }}
  {{- else }}
  value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }} {{- /* as JSON a million is no 1e+06 */}}
  {{- end }}
{{- end }}
{{- end }}

{{/* The port of an address, or another one where it names none: (list "[::1]:7950" 7947). */}}
{{- define "herald.port" -}}
{{- $address := first . | toString }}
{{- regexMatch `^(\[.*\]|[^:]*):[0-9]+$` $address | ternary (regexFind "[0-9]+$" $address) (last . | toString) }}
{{- end }}

{{/* Where a program serves metrics and probes, as its variables say, as JSON: port, host, loopback and tls. */}}
{{- define "herald.metrics" -}}
{{- $env := include "herald.variables" . | fromJson }}
{{- $host := regexReplaceAll ":[0-9]+$" $env.HERALD_METRICS_BIND "" | trimAll "[]" }}
{{- $loopback := regexMatch `^(localhost|127\..*|::1)$` $host }}
{{- $tokens := and (eq (get $env "HERALD_METRICS_AUTH" | toString) "token") (not $loopback) }}
{{- $tls := or $tokens (ne (get $env "HERALD_METRICS_TLS_CERT_FILE" | toString) "") }}
{{- dict "port" (include "herald.port" (list $env.HERALD_METRICS_BIND "")) "host" $host "loopback" $loopback "tls" $tls | toJson }}
{{- end }}

{{/* The probes of a program. A speaker's loopback addresses are its node's, and so the kubelet's too. */}}
{{- define "herald.probes" -}}
{{- $metrics := include "herald.metrics" . | fromJson }}
{{- $at := dict "port" "metrics" }}
{{- if $metrics.tls }}{{ $_ := set $at "scheme" "HTTPS" }}{{ end }}
{{- if $metrics.loopback }}
{{- if eq .program "controller" }}{{ fail "controller.env.HERALD_METRICS_BIND: Kubernetes cannot probe a loopback address of a pod: write a port only, as in :7480" }}{{ end }}
{{- $_ := set $at "host" $metrics.host }}
{{- end }}
livenessProbe: {httpGet: {{ merge (dict "path" "/healthz") $at | toJson }}, periodSeconds: 10, timeoutSeconds: 10, failureThreshold: 3}
readinessProbe: {httpGet: {{ merge (dict "path" "/readyz") $at | toJson }}, periodSeconds: 2, failureThreshold: 2}
{{- end }}

{{/*
Objects of the project's config/, which files/ links to: (dict "root" $ "file" "monitoring/alerts.yaml" "labels" dict).
They get the chart's labels, and this release's namespace in place of herald-system. What is said there is said once.
*/}}
{{- define "herald.objects" -}}
{{- $root := .root }}
{{- $text := $root.Files.Get (printf "files/%s" .file) }}
{{- if not $text }}{{ fail (printf "files/%s is not in the chart" .file) }}{{ end }}
{{- range regexSplit "(?m)^---$" ($text | replace "herald-system" $root.Release.Namespace) -1 }}
{{- $object := fromYaml . }}
{{- if $object }}
{{- if $object.Error }}{{ fail (printf "%s: %s" $.file $object.Error) }}{{ end }}
{{- $_ := set $object.metadata "labels" (merge (default dict $object.metadata.labels) (fromYaml (include "herald.labels" $root)) (default dict $.labels)) }}
{{- if not (regexMatch "^(Cluster|ValidatingAdmission|SecurityContextConstraints$)" $object.kind) }}
{{- $_ := set $object.metadata "namespace" $root.Release.Namespace }}
{{- end }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}
{{- end }}
