# `npm run build:packages -- --image`: the files of the Debian package on a small system with glibc.
ARG BASE=debian:13-slim
FROM ${BASE}
# Node.js requires libatomic.
RUN apt-get update -q && apt-get install -q -y --no-install-recommends libatomic1 && rm -rf /var/lib/apt/lists/*
COPY root/ /
WORKDIR /work
ENTRYPOINT ["/usr/bin/belt"]
CMD ["--help"]
