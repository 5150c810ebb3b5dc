# The images for everybody with a container engine; `make image` makes them without. Build in the checkout:
#
#   docker build -t holdfast.dev/manager:dev .
#   docker build -t holdfast.dev/witness:dev --target witness .
#   docker build -t holdfast.dev/fence-agents:dev --target fence-agents .
# Go compiles for other architectures without emulation. Only BuildKit sets BUILDPLATFORM.
FROM --platform=${BUILDPLATFORM:-linux} golang:1.26 AS build
ARG TARGETOS TARGETARCH
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH go build -trimpath -ldflags '-s -w' -o /manager ./cmd/manager
RUN CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH go build -trimpath -ldflags '-s -w' -o /witness ./cmd/witness
RUN CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH go build -trimpath -ldflags '-s -w' -o /fence-agents ./cmd/fence-agents

FROM scratch AS witness
COPY --from=build /witness /witness
ENTRYPOINT ["/witness"]

FROM debian:12-slim AS fence-agents
RUN apt-get update \
 && apt-get install --yes --no-install-recommends ca-certificates fence-agents fence-virt ipmitool openssh-client snmp tini \
      python3-keystoneauth1 python3-kubernetes python3-novaclient python3-openshift \
 && rm -rf /var/lib/apt/lists/*
COPY --from=build /fence-agents /fence-agents
USER 65532:65532
ENTRYPOINT ["/usr/bin/tini", "--", "/fence-agents"]

FROM scratch
COPY --from=build /manager /manager
USER 65532:65532
ENTRYPOINT ["/manager"]
