{{- if (.Values.networkPolicy).enabled }}
{{- $policy := .Values.networkPolicy }}
{{- $settings := include "predastore.settings" . | fromYaml }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "predastore.name" . }}
  labels: {{- include "predastore.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "predastore.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "predastore.selector" . | nindent 14 }}
    - ports:
        - { port: 8443, protocol: TCP }
        # Replication from other sites, over QUIC.
        - { port: {{ ($settings.s3).quic_port | default 8443 | int }}, protocol: UDP }
        {{- with ($settings.website).port }}
        - { port: {{ int . }}, protocol: TCP }
        {{- end }}
      {{- with $policy.clients }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- with ($settings.s3).http_port }}
    - ports:
        - { port: {{ int . }}, protocol: TCP }
      {{- with $policy.proxies | default $policy.clients }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
    {{- with $policy.extraRules }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
