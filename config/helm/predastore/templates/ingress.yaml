{{- if (.Values.ingress).enabled }}
{{- $name := include "predastore.name" . }}
{{- $ingress := .Values.ingress }}
{{- $hosts := list $ingress.host }}
{{- if $ingress.virtualHosts }}{{ $hosts = append $hosts (printf "*.%s" $ingress.host) }}{{ end }}
{{- $isPlain := include "predastore.hasPlainBackend" . }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  labels: {{- include "predastore.labels" . | nindent 4 }}
  {{- with $ingress.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with $ingress.tlsSecret }}
  tls:
    - secretName: {{ quote . }}
      hosts: {{ toJson $hosts }}
  {{- end }}
  rules:
    {{- range $hosts }}
    - host: {{ quote . }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              {{- if $isPlain }}
              service: { name: {{ $name }}-http, port: { name: http } }
              {{- else }}
              service: { name: {{ $name }}, port: { name: s3 } }
              {{- end }}
    {{- end }}
{{- if $isPlain }}
---
# It is separate, so that a Service of the type LoadBalancer does not publish the plain port.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-http
  labels: {{- include "predastore.labels" . | nindent 4 }}
spec:
  selector: {{- include "predastore.selector" . | nindent 4 }}
  ports:
    - { name: http, port: 80, targetPort: http }
{{- end }}
{{- end }}
