{{- $name := include "predastore.name" . }}
{{- $service := include "predastore.peerService" . }}
{{- $peers := list }}
{{- range until (int (max 1 .Values.replicas)) }}
{{- $peers = append $peers (printf "%s-%d.%s" $name . $service) }}
{{- end }}
# The lists are not in the pod template, so neither scaling nor a hold restarts a pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-peers
  labels: {{- include "predastore.labels" . | nindent 4 }}
data:
  PREDASTORE_PEERS: {{ join "," $peers | quote }}
  PREDASTORE_PEER_SERVICE: {{ $service | quote }}
  HELD_PODS: {{ join "," (.Values.hold | default list) | quote }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  labels: {{- include "predastore.labels" . | nindent 4 }}
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  # No pod becomes ready before it has reached the others.
  publishNotReadyAddresses: true
  # A pod with both families may listen on either, so its name needs both addresses.
  ipFamilyPolicy: PreferDualStack
  selector: {{- include "predastore.selector" . | nindent 4 }}
  ports:
    - { name: s3, port: 8443 }
    - { name: nats, port: 4222 }
    - { name: nats-routes, port: 6222 }
    - { name: shards, port: 9991, protocol: UDP }
