# docker build --tag waiter --file deploy/docker/Dockerfile .
# Another base image must be a Debian with Node 26 and npm: --build-arg BASE_IMAGE=…
ARG BASE_IMAGE=node:26.15.1-trixie-slim
FROM $BASE_IMAGE AS build
WORKDIR /source
COPY . .
RUN npm pack && tar -xzf waiter-*.tgz

FROM $BASE_IMAGE
# tini is the first process. It collects ended processes, which Waiter does not do.
# The data directory belongs to group 0, because OpenShift runs an image under any user id of that group.
RUN apt-get update \
  && apt-get install --yes --no-install-recommends tini \
  && rm -r /var/lib/apt/lists/* \
  && useradd --uid 65532 --user-group --home-dir /var/lib/waiter waiter \
  && install --directory --owner=waiter --group=waiter /var/cache/waiter \
  && install --directory --owner=waiter --group=0 --mode=775 /var/lib/waiter \
  && ln -s /opt/waiter/packages/cli/bin/waiter.mjs /usr/local/bin/waiter
COPY --from=build /source/package /opt/waiter
ENV NODE_COMPILE_CACHE=/var/cache/waiter
WORKDIR /var/lib/waiter
USER 65532:65532
# The first start fills the cache of compiled files: later starts are faster.
RUN waiter up --nodes 1 --port 0 --data-dir /tmp/first --json >/tmp/ready & pid=$! \
  && until [ -s /tmp/ready ]; do kill -0 "$pid" && sleep 1 || exit 1; done \
  && kill "$pid" && wait "$pid" \
  && rm -r /tmp/first /tmp/ready
EXPOSE 9091
ENTRYPOINT ["tini", "--", "waiter"]
CMD ["up", "--host", "0.0.0.0", "--data-dir", "/var/lib/waiter"]
