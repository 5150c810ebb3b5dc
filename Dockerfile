# The images for everybody with a container engine; `make image` makes them without. Build in the checkout:
#
#   docker build -t holdfast.dev/manager:dev .
#   docker build -t holdfast.dev/witness:dev --target witness .
#   docker build -t holdfast.dev/fence-agents:dev --target fence-agents .
# Go compiles for other architectures without emulation. BuildKit and podman set BUILDPLATFORM, and Docker's legacy builder does not.
FROM --platform=$BUILDPLATFORM golang:1.26 AS build
ARG TARGETOS TARGETARCH
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH go build -trimpath -ldflags '-s -w' -o /manager ./cmd/manager
RUN CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH go build -trimpath -ldflags '-s -w' -o /witness ./cmd/witness
RUN CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH go build -trimpath -ldflags '-s -w' -o /fence-agents ./cmd/fence-agents
RUN for command in manager witness fence-agents; do GOOS=$TARGETOS GOARCH=$TARGETARCH hack/licenses $command /licenses/$command || exit; done

FROM scratch AS witness
COPY --from=build /licenses/witness /licenses
COPY --from=build /witness /witness
ENTRYPOINT ["/witness"]

# After a change to this stage, run make test-fence-agents.
FROM debian:13-slim AS fence-agents
# The version is the one whose source fencing/agents/trust.go describes. The pattern adds the agents for trustUnlisted.
RUN apt-get update \
 && apt-get install --yes --no-install-recommends ca-certificates tini 'fence-agents-common=4.16.0-*' \
      fence-agents-apc-snmp fence-agents-aws fence-agents-gce fence-agents-ilo-ssh fence-agents-ipmilan fence-agents-kubevirt \
      fence-agents-openstack fence-agents-pve fence-agents-redfish fence-agents-virsh fence-agents-vmware-rest \
      '?name(^fence-agents-) !?name("-(all|azure-arm|mpath|sbd|scsi)$")' \
 && apt-get clean && rm -rf /var/lib/apt/lists/*
# Before each command, fence_aws asks the metadata service for its own instance, even if it does not need the answer.
# It has no time limit for that, and hangs where pods get no answer.
RUN sed -i 's/my_instance = get_instance_id(options)$/& if "--skip-race-check" not in options else None/' /usr/sbin/fence_aws \
 && grep -q 'get_instance_id(options) if' /usr/sbin/fence_aws
# ssh does not start for a user without a name. /tmp is the only place where the container can write.
RUN groupadd --gid 65532 holdfast && useradd --key UID_MAX=65532 --uid 65532 --gid 65532 --home-dir /tmp --no-create-home holdfast
# Agents answer "yes" to an unknown host key. The variable names the file with the keys from the device's Secret.
RUN printf '%s\n' 'StrictHostKeyChecking yes' 'UserKnownHostsFile ${KNOWN_HOSTS}' > /etc/ssh/ssh_config.d/holdfast.conf
# All agents read this one file of certificate authorities. /fence-agents writes it, with the public and the private ones.
RUN mv /etc/ssl/certs/ca-certificates.crt /etc/ssl/public.crt && cp /etc/ssl/public.crt /tmp/ca-certificates.crt \
 && ln -s /tmp/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY --from=build /licenses/fence-agents /licenses
COPY --from=build /fence-agents /fence-agents
USER 65532:65532
ENTRYPOINT ["/usr/bin/tini", "--", "/fence-agents"]

FROM scratch
COPY --from=build /licenses/manager /licenses
COPY --from=build /manager /manager
USER 65532:65532
ENTRYPOINT ["/manager"]
