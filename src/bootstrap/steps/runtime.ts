import { assert } from '../../errors.ts';
import { ownAddress } from '../../planning/network/reach.ts';
import { renderShell } from '../../files/template.ts';
import { deliverRuntime } from '../deliver-runtime.ts';
import type { BootstrapStep } from '../step.ts';

/** The Node.js runtime: a link, or 40 MB from a seed or from here. */
export const runtime: BootstrapStep = {
  id: 'runtime',
  check: (facts, wanted) => {
    const has = facts.runtime;
    if ('link' in wanted.runtime)
      return has !== null && 'link' in has && has.link === wanted.runtime.link ? null : 'link Node.js';
    if (has !== null && 'sha256' in has && has.sha256 === wanted.runtime.sha256) return null;
    return has === null ? 'install Node.js' : 'replace Node.js';
  },
  exchange: (facts, { delivery }, { machine, seeds, archiveOf, signal }) =>
    delivery !== 'send'
      ? null
      : async (conversation) => {
          const place = machine.datacenter;
          const archive = await archiveOf(facts);
          const isSeed = await deliverRuntime(conversation, seeds, {
            archive,
            place,
            address: ownAddress(machine),
            signal,
          });
          return isSeed ? () => seeds.drained(place) : null;
        },
  act: (_facts, wanted) => {
    assert('link' in wanted.runtime, 'a runtime that is sent is delivered before');
    return { script: renderShell('bootstrap/runtime-link.sh', { target: wanted.runtime.link }), payload: [] };
  },
};
