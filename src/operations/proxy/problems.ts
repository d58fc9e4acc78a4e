/** A proxy that lacks updates. It faces the internet, and has the private keys of all sites. */
import * as v from 'valibot';

import { cmd, failureIn } from '../../errors.ts';
import { PROXY } from '../../planning/domains/label.ts';
import { digestOf, storedDigest } from '../../planning/images/reference.ts';
import { warning } from '../../planning/problems/problem.ts';
import { spanOf } from '../../range/counted.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { proxyRecord, type StoredProxy } from '../../swarm/domains/records.ts';
import { readLiveServices } from '../../swarm/stacks/read-stack.ts';
import type { CheckResult } from '../../planning/problems/problem.ts';
import type { CheckContext } from '../../workspace/problem-check.ts';
import { hasFormerSettings } from '../domains/plan-proxy.ts';

/** Without an answer from the registry, a proxy counts as old after this time. */
const OLD_MS = 90 * 86_400_000;

const Distribution = v.object({ Descriptor: v.object({ digest: v.string() }) });

interface ProxyImage {
  readonly running: string;
  /** The digest that the image's tag has now. Null if the registry does not say. */
  readonly newest: string | null;
}

export function whyOutdated(proxy: StoredProxy, { running, newest }: ProxyImage, now: number): string | null {
  if (newest !== null && newest !== digestOf(running)) return `a newer ${proxy.deployed?.['PROXY_IMAGE']} is available`;
  if (hasFormerSettings(proxy)) return 'it has the settings of an earlier release';

  const ageMs = now - (proxy.updatedAt ?? now);
  return newest === null && ageMs > OLD_MS ? `its last update was ${spanOf(ageMs)} ago` : null;
}

async function readImage(swarm: Swarm, tag: string): Promise<ProxyImage> {
  const running = (await readLiveServices(swarm, PROXY))[0]?.Spec.TaskTemplate.ContainerSpec.Image ?? '';
  // An uploaded image has no registry.
  if (digestOf(running) === '' || storedDigest(running) !== null) return { running, newest: null };

  const answer = await swarm.engine({ method: 'GET', path: `/distribution/${encodeURI(tag)}/json` }).catch(failureIn);
  return { running, newest: v.is(Distribution, answer) ? answer.Descriptor.digest : null };
}

export async function checkProxyAge({ ws, swarm }: CheckContext): Promise<CheckResult> {
  const proxy = await proxyRecord.value(swarm);
  const tag = proxy.deployed?.['PROXY_IMAGE'];
  if (tag === undefined) return { problems: [] };

  const why = whyOutdated(proxy, await readImage(swarm, tag), ws.ports.now());
  if (why === null) return { problems: [] };
  return {
    problems: [
      { ...warning('proxy/outdated', `The proxy is outdated: ${why}`, cmd`belt proxy update`), severity: 'notice' },
    ],
  };
}
