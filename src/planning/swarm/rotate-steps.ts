/** The steps of a CA rotation. Pure. */
import type { Step } from '../steps/step.ts';
import { type Seen, begin } from './steps.ts';

/** `belt certs rotate`: every node trusts both CAs before the first certificate changes. */
export function rotateSteps(nodes: readonly string[], seen: Seen): Step[] {
  return begin(seen)
    .add('rotate', nodes, 'trust both the old and the new CA')
    .add('rotate', nodes, 'issue certificates from the new CA')
    .add('rotate', nodes, 'stop trusting the old CA, and change the join tokens').steps;
}
