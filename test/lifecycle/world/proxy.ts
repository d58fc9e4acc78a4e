/** A node's proxy: it serves the routes that its agent has, while its container runs. No name resolves. */

const isRunning = (machine, name) =>
  machine.containers.some(({ service, state }) => service === name && state === 'running');
export const servedConfig = (machine) =>
  (machine.isOn && isRunning(machine, 'belt-proxy_traefik') && machine.proxy) || null;

/** What `templates/proxy/compose.yaml` amounts to. */
export const PROXY_PROJECT = {
  name: 'belt-proxy',
  services: {
    traefik: {
      image: 'app:1',
      deploy: { mode: 'global', placement: { constraints: ['node.labels.belt.proxy==true'] } },
    },
  },
  volumes: {},
};

function numberIn(containers, variable) {
  const entry = containers.flatMap(({ env }) => env ?? []).find((one) => one.startsWith(`${variable}=`));
  return entry && Number(entry.split('=')[1]);
}

/** Any container with the variable STATUS decides what every URL answers, as a broken database would. */
const statusOf = (world) => numberIn(world.running(), 'STATUS') ?? 200;

export const PROXY_HANDLERS = {
  'node.try': (_world, { tries }) => ({ outcomes: tries.map(() => 'refused') }),
  'node.proxy-configure': (_world, { config }, machine) => {
    machine.proxy = config;
    return {};
  },
  'node.task-listeners': (_world, { service }, machine) => {
    const running = machine.containers.filter((one) => one.service === service && one.state === 'running');
    const port = numberIn(running, 'LISTEN');
    const proxied = numberIn(running, 'DISCONNECTED') === undefined ? '10.0.1.5' : null;
    return { listeners: port === undefined ? null : { sockets: [{ address: '0.0.0.0', port }], proxied } };
  },
  'node.proxy-status': (_world, _params, machine) => ({
    digest: machine.proxy?.digest ?? null,
    routesDigest: machine.proxy?.routesDigest ?? null,
    loaded: servedConfig(machine)?.digest ?? null,
  }),
  'node.proxy-probe': (world, { routes }, machine) => ({
    probes: routes
      .filter(({ host, service }) =>
        servedConfig(machine)?.routes.some((one) => one.host === host && one.service === service),
      )
      .map(({ host, service }) => ({
        site: host,
        status: world.machines.some((one) => one.isOn && isRunning(one, service)) ? statusOf(world) : 502,
        certificate: null,
      })),
  }),
};
