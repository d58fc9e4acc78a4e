/** The differential test: a container must see the same under `belt deploy` as under `docker compose up`, or belt must warn. */
import { copyFileSync } from 'node:fs';
import { afterAll, expect, test } from 'vitest';

import { eventually } from './cluster.ts';
import { projectFiles, resources, SAMPLE } from './compose-cases.ts';

const IMAGE = 'belt-test-probe';
const DOCKERFILE = `FROM scratch
COPY busybox /bin/busybox
RUN ["/bin/busybox", "sh", "-c", "/bin/busybox --install -s /bin; mkdir -p /probe/conf; echo image >/probe/conf/default.conf"]
COPY probe.sh /
ENTRYPOINT ["sh", "/probe.sh"]
CMD ["default"]
`;

/** Leaves out what differs between any two containers, such as addresses and IDs. */
const PROBE = `exec 2>/dev/null
httpd -p "\${PORT:-8000}"
echo @arguments; printf '[%s]' "$@"
echo @environment; env | grep -v ^HOSTNAME= | sort
echo @user; id -u; id -G; pwd
echo @init; [ $$ = 1 ] || echo yes
echo @terminal; [ -t 0 ] && echo yes
echo @files; for file in $(find /probe /run/secrets -type f | sort); do echo "$file $(base64 "$file")"; done
echo @modes; stat -c '%n %a %u %g' /probe/tmp /probe/owned
echo @writable; for path in / /probe/conf /probe/tmp /probe/ro /probe/single /probe/anonymous; do [ -e $path ] && touch $path && echo $path; done
echo @mounts; cut -d' ' -f2 /proc/mounts | grep -E '^/probe/(conf|tmp|ro|single|anonymous)$' | sort
echo @tmpfs; grep -E ' (/probe/tmp|/probe/ro|/dev/shm) ' /proc/mounts | cut -d' ' -f2-4 | sort
echo @ulimits; cat /proc/self/limits
echo @limits; (cd /sys/fs/cgroup; cat memory.max cpu.max pids.max memory/memory.limit_in_bytes cpu/cpu.cfs_quota_us pids/pids.max)
echo @capabilities; grep ^Cap /proc/self/status
echo @privileges; grep -E '^(NoNewPrivs|Seccomp):' /proc/self/status
echo @oom; cat /proc/self/oom_score_adj
echo @names; hostname | grep probe; grep probe- /etc/hosts | sort; grep -oE 'probe[a-z0-9.-]*|attempts:.' /etc/resolv.conf
echo @domain; cat /proc/sys/kernel/domainname
echo @sysctls; cat /proc/sys/net/core/somaxconn
echo @listeners; netstat -ltn | grep -oE ':800[0-9] '
echo @end
exec sleep 9999
`;

const sectionsOf = (log) =>
  Object.fromEntries(
    log
      .replaceAll('\r', '')
      .split('@')
      .slice(1)
      .map((part) => part.split(/\n(.*)/s)),
  );

/** Both run on the engine of mg0, so that the engine's own defaults are the same. */
export function differential(cluster, cases) {
  const compose = async (args) => {
    const { code, stderr } = await cluster.shell(
      `${await cluster.belt('env mg0')}\ndocker compose -f probe/compose.yaml -p reference ${args}`,
    );
    expect(code, stderr).toBe(0);
  };
  const seenBy = (container) =>
    eventually(`${container} has printed`, async () => {
      const log = await cluster.inside('mg0', `docker logs $(docker ps -qf 'name=^${container}')`);
      return log.includes('@end') && sectionsOf(log);
    });
  const mustRun = async (script) => expect(await cluster.shell(script)).toMatchObject({ code: 0 });

  afterAll(async () => {
    await compose('down --volumes');
    await cluster.belt('stack rm probe --yes');
    await cluster.shell(`docker image rm ${IMAGE}`);
    await cluster.inside('mg0', `docker image rm -f ${IMAGE}`);
    await cluster.purge('probe');
  });

  test.each([
    [1, 'at first'],
    [2, 'after an edit'],
  ])('edition %d: containers see the same as under Compose %s', async (n) => {
    if (n === 1) {
      cluster.write('probe-image/Dockerfile', DOCKERFILE);
      cluster.write('probe-image/probe.sh', PROBE);
      copyFileSync('/bin/busybox', cluster.file('probe-image/busybox'));
      await mustRun(
        `docker build -qt ${IMAGE} probe-image && docker save ${IMAGE} | docker exec -i ${cluster.container('mg0')} docker load`,
      );
    }
    const common = {
      placement: { constraints: ['node.hostname==mg0'] },
      endpoint_mode: 'dnsrr',
      update_config: { monitor: '1ms' },
      labels: { 'belt.data': 'disposable' },
    };
    const services = Object.entries(cases).map(([name, keys]) => {
      const { warns: _warns, ...own } = keys(n);
      return [name, { image: IMAGE, stop_signal: 'SIGKILL', ...own, deploy: { ...common, ...own.deploy } }];
    });
    const files = { ...projectFiles(n), 'compose.yaml': { services: Object.fromEntries(services), ...resources(n) } };
    for (const [name, content] of Object.entries(files)) cluster.write(`probe/${name}`, content);
    // Compose binds the project's files on the engine's own host.
    await mustRun(`tar -cP ${cluster.file('probe')} | docker exec -i ${cluster.container('mg0')} tar -xP`);
    const [deployed] = await Promise.all([
      cluster.tried('deploy -c probe/compose.yaml --healthy-for 0'),
      compose('up --detach --force-recreate'),
    ]);
    console.log(deployed.stdout, deployed.stderr);
    expect(deployed.code, deployed.stderr).toBe(0);
    for (const [name, keys] of Object.entries(cases)) {
      const [actual, expected] = await Promise.all([seenBy(`probe_${name}.1`), seenBy(`reference-${name}-1`)]);
      expect(expected.listeners).toContain(':800');
      for (const [section, warning] of Object.entries(keys(n).warns ?? {}))
        if (deployed.stderr.includes(warning)) expected[section] = actual[section];
      expect.soft(actual, name).toEqual(expected);
    }
  });
}

export const composeSample = (cluster) => differential(cluster, SAMPLE);
