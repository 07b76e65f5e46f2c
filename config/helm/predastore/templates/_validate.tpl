{{/* Refuses values that contradict each other. values.schema.json checks each value by itself. */}}
{{- define "predastore.validate" -}}
{{- $replicas := int .Values.replicas -}}
{{- if eq $replicas 2 -}}
{{ fail "Two pods tolerate no failure, because the metadata needs a majority. Set replicas to 1, or to 3 or more." }}
{{- end -}}
{{- if and (not .Values.tls.enabled) (gt $replicas 1) -}}
{{ fail "Pods join through TLS. Set tls.enabled to true, or replicas to 1." }}
{{- end -}}
{{- if and (not .Values.tls.enabled) .Values.tls.existingSecret -}}
{{ fail "tls.existingSecret has no effect without tls.enabled. Remove one of them." }}
{{- end -}}
{{- $code := splitList "+" .Values.erasureCode -}}
{{- $shards := add (atoi (first $code)) (atoi (last $code)) -}}
{{- if and (gt $replicas 1) (lt $replicas $shards) -}}
{{ fail (printf "The erasure code %s needs %d pods. Raise replicas, or choose a narrower erasureCode." .Values.erasureCode $shards) }}
{{- end -}}
{{- $names := list -}}
{{- range .Values.persistence.disks -}}
{{- if has .name $names }}{{ fail (printf "Two of persistence.disks are named %s. Give each its own name." .name) }}{{ end -}}
{{- $names = append $names .name -}}
{{- end -}}
{{- $pods := list -}}
{{- range until $replicas }}{{ $pods = append $pods (printf "%s-%d" (include "predastore.name" $) .) }}{{ end -}}
{{- range .Values.hold -}}
{{- if not (has . $pods) }}{{ fail (printf "hold names %s, which is no pod of this release. Choose from %s." . (join ", " $pods)) }}{{ end -}}
{{- end -}}
{{- include "predastore.validateSettings" . -}}
{{- include "predastore.validateAccess" . -}}
{{- end }}

{{- define "predastore.validateSettings" -}}
{{- $settings := include "predastore.settings" . | fromYaml -}}
{{- $values := dict "port" "service.port" "tls" "tls.enabled" "domains" "domains" "public_endpoint" "publicEndpoint" -}}
{{- range $key, $value := $values -}}
{{- if hasKey ($settings.s3 | default dict) $key }}{{ fail (printf "The chart decides settings.s3.%s. Set %s instead." $key $value) }}{{ end -}}
{{- end -}}
{{- if and (.Values.metrics).tokenSecret (hasKey ((.Values.settings).s3 | default dict) "metrics_token_file") -}}
{{ fail "metrics.tokenSecret and settings.s3.metrics_token_file both name the token of the metrics. Remove one of them." }}
{{- end -}}
{{- range list "rs" "db" "storage" "gateway" "host" -}}
{{- if hasKey $settings . }}{{ fail (printf "The chart decides settings.%s. Set replicas or erasureCode instead." .) }}{{ end -}}
{{- end -}}
{{- with ($settings.website).port -}}
{{- if has (int .) (list (int $.Values.service.port) (int ($settings.s3).http_port)) -}}
{{ fail (printf "S3 uses port %d already. Choose another settings.website.port." (int .)) }}
{{- end -}}
{{- end -}}
{{- end }}

{{- define "predastore.validateAccess" -}}
{{- if (.Values.ingress).enabled -}}
{{- if not .Values.ingress.host }}{{ fail "ingress.host is missing. Set it to the name that clients use." }}{{ end -}}
{{- if and (eq .Values.ingress.backendProtocol "HTTPS") (not .Values.tls.enabled) -}}
{{ fail "ingress.backendProtocol is HTTPS, but the pods serve plain HTTP. Set tls.enabled to true." }}
{{- end -}}
{{- end -}}
{{- if and (.Values.networkPolicy).enabled (.Values.networkPolicy).proxies (not ((include "predastore.settings" . | fromYaml).s3).http_port) -}}
{{ fail "networkPolicy.proxies has no effect, because the pods have no separate plain port. List the proxies in networkPolicy.clients." }}
{{- end -}}
{{- if (.Values.networkPolicy).proxyAddresses -}}
{{- if not (and .Values.networkPolicy.enabled .Values.networkPolicy.proxies) -}}
{{ fail "With networkPolicy.proxyAddresses, whoever reaches the plain port from those addresses can name any address as its own. Set networkPolicy.enabled, and select the proxies in networkPolicy.proxies." }}
{{- end -}}
{{- if hasKey ((.Values.settings).s3 | default dict) "http_proxies" -}}
{{ fail "networkPolicy.proxyAddresses and settings.s3.http_proxies both list the proxies. Remove one of them." }}
{{- end -}}
{{- if and (.Values.ingress).enabled (not (include "predastore.hasPlainBackend" .)) -}}
{{ fail "networkPolicy.proxyAddresses has no effect on this Ingress, whose controller uses the port of the clients. Set tls.enabled to true, and ingress.backendProtocol to HTTP." }}
{{- end -}}
{{- end -}}
{{- if and .Values.service.externalTrafficPolicy (eq .Values.service.type "ClusterIP") -}}
{{ fail "service.externalTrafficPolicy has no effect on a ClusterIP. Set service.type to LoadBalancer or NodePort, or remove it." }}
{{- end -}}
{{- $monitor := (.Values.metrics).serviceMonitor | default dict -}}
{{- if and $monitor.enabled .Values.tls.existingSecret (not $monitor.tlsConfig) -}}
{{ fail "Prometheus must verify the certificate of tls.existingSecret. Set metrics.serviceMonitor.tlsConfig to its `ca` and a `serverName` that it lists." }}
{{- end -}}
{{- if and $monitor.enabled $monitor.tlsConfig (not .Values.tls.enabled) -}}
{{ fail "metrics.serviceMonitor.tlsConfig has no effect without tls.enabled. Remove one of them." }}
{{- end -}}
{{- end }}
