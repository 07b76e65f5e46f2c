{{- if ((.Values.metrics).serviceMonitor).enabled }}
{{- $name := include "predastore.name" . }}
{{- $monitor := .Values.metrics.serviceMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels: {{- merge (include "predastore.labels" . | fromYaml) ($monitor.labels | default dict) | toYaml | nindent 4 }}
spec:
  # The alert rules expect the job `predastore`.
  jobLabel: app.kubernetes.io/name
  # Only one of the Services, so that no pod is scraped twice.
  selector:
    matchLabels: {{- include "predastore.selector" . | nindent 6 }}
      app.kubernetes.io/component: peers
  endpoints:
    - port: s3
      path: /-/metrics
      scheme: {{ .Values.tls.enabled | ternary "https" "http" }}
      {{- with $monitor.interval }}
      interval: {{ quote . }}
      {{- end }}
      {{- if $monitor.tlsConfig }}
      tlsConfig: {{- toYaml $monitor.tlsConfig | nindent 8 }}
      {{- else if .Values.tls.enabled }}
      tlsConfig:
        # The nodes derive the CA from the encryption key, which Helm cannot do.
        ca:
          configMap: { name: {{ $name }}-ca, key: ca.crt }
        # Prometheus connects to the address of a pod, which no certificate lists.
        serverName: {{ include "predastore.serviceHost" . }}
      {{- end }}
      {{- with .Values.metrics.tokenSecret }}
      authorization:
        credentials: { name: {{ quote . }}, key: token }
      {{- end }}
      # The address of a pod changes at every restart.
      relabelings:
        - { action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance }
{{- end }}
