import { renderShell } from '../../files/template.ts';
import type { BootstrapStep } from '../step.ts';

/**
 * What starts the agent at boot: a unit of systemd, or `etc/belt/start` where the driver's host starts what is there.
 */
export const service: BootstrapStep = {
  id: 'service',
  check: (facts, wanted) => {
    const [path, file] =
      facts.service === 'systemd'
        ? (['/etc/systemd/system/belt-agent.service', wanted.unit] as const)
        : (['/etc/belt/start', wanted.start] as const);
    const isDone = facts.files.get(path) === file.sha256 && !facts.unfinished.includes('service');
    return isDone ? null : 'start the agent at boot';
  },
  act: (facts, wanted) => {
    const [template, file] =
      facts.service === 'systemd'
        ? (['bootstrap/service-systemd.sh', wanted.unit] as const)
        : (['bootstrap/service-start.sh', wanted.start] as const);
    return { script: renderShell(template, { text: file.text }), payload: [] };
  },
};
