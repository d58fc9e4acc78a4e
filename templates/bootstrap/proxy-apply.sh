# Ends the proxy step. Docker reads the proxy only when it starts.
systemctl daemon-reload
if systemctl -q is-active docker.service; then
  # An engine that does not answer may still run containers.
  if containers=$(docker ps -q 2>/dev/null) && [ -z "$containers" ]; then
    systemctl reset-failed docker.service docker.socket 2>/dev/null || :
    systemctl restart docker.service
  else say note "Docker was not restarted because containers may be running; restart docker.service to apply machine_proxy to image pulls"; fi
fi
finish
