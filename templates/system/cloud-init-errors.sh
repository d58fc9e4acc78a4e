# Reports the modules of cloud-init that have failed on this instance, and the top-level keys of its user data.
# A reboot clears cloud-init's own result, although it does not repeat the failed modules. Only the log still has them.
report_cloud_init() {
  root=${BELT_ROOT-}
  [ ! -e "$root"/var/lib/belt/cloud-init-accepted ] || return 0
  modules=$(cat "$root"/var/log/cloud-init.log "$root"/run/cloud-init/result.json 2>/dev/null | awk '
    function name(from) { module = substr($0, RSTART + from, RLENGTH - from); gsub(/-/, "_", module); return module }
    /now be targeting instance id: .* new=True/ { split("", failed) }
    /\[WARNING\]: Running module .* failed$/ && match($0, /Running module [a-z0-9_-]+/) { failed[name(15)] = 1 }
    / ran successfully/ && match($0, /SUCCESS: config-[a-z0-9_-]+/) { delete failed[name(16)] }
    /^ *"\(\047/ && match($0, /\047[a-z0-9_-]+/) { failed[name(1)] = 1 }
    END { for (module in failed) print module }') || return 1
  [ -n "$modules" ] || return 0

  echo "belt: keys $(sed -n 's/^\([a-z_-]*\):.*/\1/p' "$root"/var/lib/cloud/instance/cloud-config.txt | tr '\n' ' ')"
  for module in $modules; do
    echo "belt: module $module"
    # The module's own output precedes cloud-init's warning about it, and follows that about any other module.
    grep -a -m 1 -B 12 "Running module $(echo "$module" | tr _ .) " "$root"/var/log/cloud-init-output.log 2>/dev/null |
      sed '$d' | awk '
        /Running module |^Cloud-init v\. / { count = 0; next }
        /[^ \t]/ && !/Failed to run module / { lines[++count] = substr($0, 1, 300) }
        END { for (at = count > 4 ? count - 3 : 1; at <= count; at++) print "belt: output " lines[at] }'
  done
}
