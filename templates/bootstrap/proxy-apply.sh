# Ends the proxy step. Docker reads the proxy only when it starts.
systemctl daemon-reload
if systemctl -q is-active docker.service; then
  if [ -z "$(docker ps -q 2>/dev/null)" ]; then
    systemctl reset-failed docker.service docker.socket 2>/dev/null || :
    systemctl restart docker.service
  else say note "Docker was not restarted because containers are running; restart docker.service to apply machine_proxy to image pulls"; fi
fi
finish
