import { renderShell } from '../../files/template.ts';
import { DATA_ROOT, dataRoot } from '../evaluate-config.ts';
import type { BootstrapStep } from '../step.ts';

/** Wipes the agent identity, state and Swarm membership of a cloned or foreign machine. Docker's other data stays. */
export const identity: BootstrapStep = {
  id: 'identity',
  check: (_facts, { forgets }) => (forgets === null ? null : `remove the identity of ${forgets}`),
  act: ({ host }) => ({
    script: renderShell('bootstrap/forget.sh', { data_root: host === null ? DATA_ROOT : dataRoot(host.engine) }),
    payload: [],
  }),
};
