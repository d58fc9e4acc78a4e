# belt stack init copied Node.js and its libraries to runtime/, so this build pulls nothing.
# A real application would start with a line such as: FROM node:26-slim
FROM scratch
COPY runtime/ /
COPY server.mjs health.mjs /
USER 65534
CMD ["/node", "/server.mjs"]
