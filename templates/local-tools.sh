#!/bin/sh
# shellcheck disable=SC1083
# Stands in for the GNU tools that belt's scripts use, on simulated machines. The file's name selects the tool.
node={{node}}
case ${0##*/} in
  flock)
    # flock [-n | -w SECONDS] DESCRIPTOR, or FILE COMMAND. Node.js lacks the system call, and macOS includes Perl.
    exec perl -e '
      my $mode = 2;
      $SIG{ALRM} = sub { exit 1 };
      if ($ARGV[0] eq "-n") { shift; $mode |= 4 } elsif ($ARGV[0] eq "-w") { shift; alarm shift }
      my $target = shift;
      open(my $lock, @ARGV ? ">>" : ">>&=", $target) or die "flock: $target: $!";
      flock($lock, $mode) or exit 1;
      alarm 0;
      exit(@ARGV && system(@ARGV) ? $? >> 8 || 1 : 0);' -- "$@"
    ;;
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
    grace=0
    if [ "$1" = -k ]; then grace=$2 && shift 2; fi
    exec "$node" -e '
      const [grace, seconds, program, ...words] = process.argv.slice(1);
      const child = child_process.spawn(program, words, { stdio: "inherit" });
      child.on("error", () => process.exit(127));
      child.on("exit", (code, signal) => process.exit(child.killed ? 124 : code ?? 128 + os.constants.signals[signal]));
      if (seconds > 0) setTimeout(() => {
        child.kill();
        if (grace > 0) setTimeout(() => child.kill("SIGKILL"), grace * 1000);
      }, seconds * 1000);' -- "$grace" "$@"
    ;;
esac
