# The image predastore-root, which differs from predastore only in its user (docs/guide/containers.md).
#
# MinIO's image runs as root. Compose files rely on that: Docker gives a new directory of the host, and a volume at a
# path that the image lacks, to root. The main image cannot do the same, because runAsNonRoot would refuse it.
ARG IMAGE=predastore
FROM ${IMAGE}
USER 0:0
