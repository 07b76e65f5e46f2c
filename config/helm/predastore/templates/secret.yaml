{{- if not .Values.keys.existingSecret }}
{{- $name := include "predastore.keysSecret" . }}
{{- $stored := (lookup "v1" "Secret" .Release.Namespace $name).data }}
{{- if not $stored }}
{{- /* A cluster answers with a list, even if that has no items. Without a cluster, every lookup is empty. */}}
{{- $claims := lookup "v1" "PersistentVolumeClaim" .Release.Namespace "" }}
{{- if not $claims }}
{{- /* Leaving the Secret out is no alternative, because a tool that prunes would delete it. */}}
{{- fail (printf "The chart cannot see the cluster, as under `helm template` or Argo CD, so it generates no encryption key: a new one could replace the key of your data. Create a Secret and set keys.existingSecret. If the Secret %s exists already, use a copy of it under another name. docs/guide/kubernetes.md shows both. For a preview of `helm install` or `helm upgrade`, use --dry-run=server." $name) }}
{{- end }}
{{- range $claims.items }}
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
# Kubernetes then refuses an edit that would replace the keys.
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
