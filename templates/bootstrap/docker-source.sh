# docker_source FOLDER: adds Docker's repository to the apt sources in FOLDER.
docker_source() {
  docker_key "$1/keyrings/docker.asc" "https://download.docker.com/linux/$repository/gpg" || return 1
  code=$(. "$R/etc/os-release" && echo "${UBUNTU_CODENAME:-${VERSION_CODENAME-}}")
  printf 'deb [arch=%s signed-by=%s/keyrings/docker.asc] https://download.docker.com/linux/%s %s stable\n' \
    "$(dpkg --print-architecture)" "${1#"$R"}" "$repository" "$code" >"$1/sources.list.d/docker.list"
  chmod 0644 "$1/sources.list.d/docker.list"
}
