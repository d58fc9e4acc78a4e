#!/bin/sh
# shellcheck disable=SC1083
# Stands in for the GNU tools that belt's scripts use, on simulated machines. The file's name selects the tool.
node={{node}}
case ${0##*/} in
  head)
    # BSD's head reads ahead, and would swallow the next message on the same input.
    if [ $# = 2 ] && [ "$1" = -c ]; then
      [ "$2" != 0 ] || exit 0
      exec dd bs=1 count="$2" 2>/dev/null
    fi
    PATH={{path}}
    exec head "$@"
    ;;
  setsid)
    exec "$node" -e '
      const [program, ...words] = process.argv.slice(1);
      child_process.spawn(program, words, { detached: true, stdio: "inherit" }).unref();' -- "$@"
    ;;
  sha256sum)
    exec "$node" -e '
      for (const file of process.argv.length > 1 ? process.argv.slice(1) : [0])
        console.log(require("crypto").createHash("sha256").update(fs.readFileSync(file)).digest("hex") + "  " + (file || "-"));' -- "$@"
    ;;
  timeout)
    exec "$node" -e '
      const [seconds, program, ...words] = process.argv.slice(1);
      process.exit(child_process.spawnSync(program, words, { stdio: "inherit", timeout: seconds * 1000 }).status ?? 124);' -- "$@"
    ;;
esac
