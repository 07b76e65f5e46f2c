{{- if not .Values.keys.existingSecret }}
{{- $name := include "predastore.keysSecret" . }}
{{- $stored := (lookup "v1" "Secret" .Release.Namespace $name).data }}
{{- if not $stored }}
{{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
{{- if regexMatch (printf "^(data|disk-[a-z0-9]+)-%s-[0-9]+$" (include "predastore.name" $)) .metadata.name }}
{{- fail (printf "The Secret %s is missing, and a new key would not open the data in %s. Restore the Secret from your backup, set keys.existingSecret, or delete the volumes." $name .metadata.name) }}
{{- end }}
{{- end }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "predastore.labels" . | nindent 4 }}
  annotations:
    # The volumes outlive the release, and cannot be read without the key.
    helm.sh/resource-policy: keep
# A tool that renders the chart without access to the cluster would replace the keys.
immutable: true
data:
  {{- if $stored }}
  {{- toYaml $stored | nindent 2 }}
  {{- else }}
  encryption-key: {{ randBytes 32 | quote }}
  access-key-id: {{ "admin" | b64enc | quote }}
  secret-access-key: {{ randAlphaNum 40 | b64enc | quote }}
  {{- end }}
{{- end }}
