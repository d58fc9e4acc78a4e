/**
 * Compose settings for the differential test. Each function gets the edition (1, or 2 after the edit), and returns the
 * keys of one service. `warns` maps a part of the probe's output that may differ to the warning that must then appear.
 */
const either = (n, first, second) => (n === 1 ? first : second);

export const projectFiles = (n) => ({
  '.env': `CNF="[client]\nuser=shop\npassword=example${n}"\nFROM_DOTENV='a$b ${n}'\n`,
  'app.env': `QUOTED="hi ${n}"\nLITERAL='pa$word'\nEMPTY=\n`,
  'conf/site.conf': `listen ${n}`,
  'conf/sub/more.conf': '$HOME {{x}}',
  'single.txt': `single ${n}`,
  'empty.txt': '',
});

export const resources = (n) => ({
  secrets: { cnf: { environment: 'CNF' }, plain: { file: 'single.txt' } },
  configs: { cnf: { environment: 'CNF' }, inline: { content: `costs $$${n}\n` }, empty: { file: 'empty.txt' } },
  volumes: { copied: { labels: { 'belt.data': 'disposable' } }, bare: { labels: { 'belt.data': 'disposable' } } },
});

/** These run in CI. Settings share a service where they do not interfere. */
export const SAMPLE = {
  content: (n) => ({
    command: ['a b', '', '$$HOME', `{{n}}${n}`],
    env_file: 'app.env',
    environment: {
      FILTER: `(uid={{username}})${n}`,
      GO: '{{.Name}}',
      FROM_DOTENV: null,
      UNSET: null,
      ZERO: 0,
      LINES: 'a\nb=c',
    },
    secrets: ['cnf'],
    configs: [{ source: 'inline', target: '/probe/inline' }],
    volumes: ['./conf:/probe/conf:ro'],
    ulimits: { core: 0, nofile: { soft: 1000 + n, hard: 2000 }, memlock: { soft: 0, hard: 4096 } },
  }),
  // Only settings that stack files lack are edited here.
  extras: (n) => ({
    entrypoint: [],
    command: ['sh', '/probe.sh', 'own'],
    user: '5:6',
    group_add: [String(40 + n)],
    dns_opt: [`attempts:${n}`],
    tmpfs: [`/probe/tmp:size=1m,mode=${either(n, 1777, 755)}`, '/probe/ro:ro'],
    shm_size: '8m',
    mem_limit: '64m',
  }),
};

export const ALL = {
  ...SAMPLE,
  short: (n) => ({
    entrypoint: 'sh /probe.sh first',
    command: either(n, "one 'two three'", undefined),
    environment: [`PORT=${8000 + n}`, 'EQUALS=a=b', 'EMPTY='],
    extra_hosts: [`probe-a:10.1.1.${n}`, 'probe-b=::1'],
    dns_search: `probe${n}.test`,
    sysctls: [`net.core.somaxconn=${100 + n}`],
    tmpfs: '/probe/tmp',
    ulimits: { nofile: 500 + n },
    secrets: ['plain'],
    volumes: ['./single.txt:/probe/single:ro', 'copied:/probe/conf', '/probe/anonymous'],
    cpus: n / 2,
    pids_limit: 50 + n,
    hostname: `probe${n}`,
    working_dir: `/work${n}`,
  }),
  long: (n) => ({
    extra_hosts: { 'probe-a': `10.1.1.${n}` },
    dns_search: ['probe-b.test', `probe-a${n}.test`],
    sysctls: { 'net.core.somaxconn': n - 1 },
    env_file: [{ path: 'app.env' }, { path: 'absent.env', required: false }],
    secrets: [{ source: 'cnf', target: '/probe/owned', uid: '7', gid: `${n}`, mode: 0o440 }],
    configs: [{ source: 'cnf', target: '/probe/cnf' }],
    volumes: [
      { type: 'tmpfs', target: '/probe/tmp', tmpfs: { size: n << 20, mode: 0o750 } },
      { type: 'volume', source: 'bare', target: '/probe/conf', read_only: n === 2, volume: { nocopy: true } },
    ],
    deploy: { resources: { limits: { cpus: `0.${4 + n}`, memory: `${32 * n}M`, pids: 40 * n } } },
    healthcheck: { test: ['CMD', 'true'], interval: '1s', retries: 0 },
  }),
  zero: (n) => ({
    command: either(n, [], ''),
    environment: either(n, {}, []),
    ...{
      cap_add: [],
      dns: [],
      ports: [],
      tmpfs: [],
      volumes: [],
      secrets: [],
      sysctls: {},
      group_add: [],
      ulimits: {},
    },
    ...{ cpus: 0, mem_limit: 0, shm_size: 0, oom_score_adj: 0, user: '', working_dir: '', hostname: '' },
    ...{ privileged: false, read_only: false, init: false, tty: false },
    pids_limit: either(n, 0, -1),
    healthcheck: { disable: true },
  }),
  process: (n) => ({
    cap_drop: either(n, ['ALL'], ['CHOWN']),
    cap_add: ['NET_BIND_SERVICE', 'SYS_NICE'],
    read_only: n === 1,
    init: n === 1,
    tty: n === 2,
    stdin_open: n === 2,
    volumes: ['./conf:/probe/conf:ro', './single.txt:/probe/conf/site.conf:ro'],
  }),
  removed: (n) => either(n, { ...SAMPLE.extras(1), environment: { GONE: '1' } }, {}),
  ignored: (n) => ({
    security_opt: ['seccomp=unconfined'],
    domainname: `probe${n}.test`,
    oom_score_adj: 100 * n,
    tmpfs: '/probe/tmp:exec',
    configs: [{ source: 'empty', target: '/probe/empty' }],
    warns: {
      privileges: 'security_opt',
      domain: 'domainname',
      oom: 'oom_score_adj',
      tmpfs: 'tmpfs options',
      files: 'is empty',
    },
  }),
  writable: () => ({ volumes: ['./single.txt:/probe/single'], warns: { writable: 'so it is read-only' } }),
};
