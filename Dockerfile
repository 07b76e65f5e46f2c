# The image of one node, for linux/amd64 and linux/arm64 (docs/guide/containers.md). compose.yaml runs three of them.
#
# `make docker` builds every stage. `make image` needs no registry: it puts the last stage on a root file system
# that it makes from the offline package (scripts/package/image.ts). That stage may therefore only hold settings.

# The native core. Where crates.io cannot be reached: `docker build --build-arg NATIVE=off`. Everything runs then, slower.
# Debian's own Rust is too old for napi-rs.
FROM rust:1-slim-trixie AS core
ARG NATIVE=on
WORKDIR /core
RUN mkdir /native
COPY src/base/native/core .
# The loader verifies the checksum at the end of the binary.
RUN if [ "$NATIVE" = on ]; then cargo build --release --locked \
 && library=target/release/libpredastore_core.so \
 && { cat $library; sha256sum <$library | head -c 64; } >"/native/linux-$(dpkg --print-architecture | sed s/amd64/x64/)-gnu.node"; fi

# Debian's nats-server is older than the one that src/net/bus/server-version.ts asks for.
FROM golang:1.27-trixie AS nats
RUN CGO_ENABLED=0 go install -trimpath -ldflags=-w github.com/nats-io/nats-server/v2@v2.15.4

FROM node:24-trixie-slim AS build
WORKDIR /build
COPY package.json package-lock.json ./
# Scripts of packages would only compile what comes compiled.
RUN npm ci --ignore-scripts
COPY . .
# The build context has no .git. `make docker` passes the commit.
ARG PREDASTORE_COMMIT
RUN npm run build && scripts/build/make-launchers.sh
# What only people and compilers read is a third of the packages.
RUN npm prune --omit=dev --ignore-scripts \
 && find node_modules dist/src -type f '(' -name '*.map' -o -name '*.ts' -o -name '*.md' ')' -delete

FROM node:24-trixie-slim AS root
# For the health checks of compose files that were written for MinIO.
RUN apt-get update && apt-get install --yes --no-install-recommends curl && rm -rf /var/lib/apt/lists/*
COPY scripts/package/mc.sh /usr/bin/mc
COPY --from=nats /go/bin/nats-server /usr/local/bin/
WORKDIR /opt/predastore
COPY --from=build /build/package.json ./
COPY --from=build /build/node_modules node_modules
COPY --from=build /build/bin bin
COPY --from=build /build/config config
COPY --from=build /build/dist/src dist/src
COPY --from=core /native dist/native
# New volumes take their owner and mode from these directories. Any user may create its private directories there.
RUN ln -s /opt/predastore/bin/s3d /opt/predastore/bin/predastore /usr/local/bin/ \
 && ln -s /opt/predastore/bin/s3d /usr/bin/minio && ln -s /opt/predastore/bin/s3d /usr/bin/docker-entrypoint.sh \
 && install -d -o node -g node -m 0755 /etc/predastore \
 && install -d -o node -g node -m 1777 /var/lib/predastore /data

FROM root
# For s3d, and for `docker exec … predastore status`. Unless that configuration is mounted, both use the volume.
ENV PREDASTORE_AUTO_SETUP=1 \
    PREDASTORE_CONFIG=/etc/predastore/cluster.toml \
    PREDASTORE_ENCRYPTION_KEY_FILE=/etc/predastore/encryption.key \
    PREDASTORE_BASE_PATH=/var/lib/predastore
# The second one is for MinIO's command. A container without a named volume gets anonymous ones.
VOLUME /var/lib/predastore /data
WORKDIR /var/lib/predastore
# A number, so that Kubernetes can verify runAsNonRoot.
USER 1000:1000
# S3, S3 with MinIO's command, NATS clients, NATS routes, shards.
EXPOSE 8443 9000 4222 6222 9991/udp
# A node with much metadata takes long to start. The first success ends the start period.
HEALTHCHECK --interval=10s --timeout=10s --start-period=1h CMD ["s3d", "ready"]
ENTRYPOINT ["s3d"]
