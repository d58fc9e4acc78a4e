import * as v from 'valibot';

import { LocalContainer } from '../../../src/planning/servers/engine.ts';

export const volume = (Name, Destination = '/data') => ({ Type: 'volume', Name, Destination, RW: true });
export const bind = (Source, Destination = '/data') => ({ Type: 'bind', Source, Destination, RW: true });

/** A container as Docker's inspection reports it. */
export const container = (name, { isRunning = true, restart = 'no', labels, env, ports, mounts, networks } = {}) =>
  v.parse(LocalContainer, {
    Id: `id-${name}`,
    Name: `/${name}`,
    State: { Running: isRunning },
    Config: { Labels: labels, Env: env },
    HostConfig: { RestartPolicy: { Name: restart }, PortBindings: ports },
    Mounts: mounts,
    NetworkSettings: { Networks: networks },
  });
