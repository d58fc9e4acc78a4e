/** A pipeline that deploys with a token. Its agent calls pass the real guards; its Docker requests are not filtered. */
import { Random } from '../sim/random.ts';
import { HOST_PATH, STACK } from './application.ts';
import { ROOT, writeFile } from './runtime/files.ts';

export const PIPELINE = 'ci';

export function withTokenSteps(seed, steps) {
  const random = new Random(seed, 'tokens');
  if (random.chance(0.8)) return steps;
  // The takeover of a stack's anonymous volumes requires an operator.
  const byToken = ({ belt = '', adopts }) =>
    !adopts && /^(deploy|stack rollback|service restart) /.test(belt) && random.chance(0.7);
  return [{ do: 'issue-token' }, ...steps.map((step) => (byToken(step) ? { ...step, by: PIPELINE } : step))];
}

export const TOKEN_EVENTS = {
  'issue-token': async (simulation) => {
    writeFile(`${ROOT}/${PIPELINE}/shop`, null);
    await simulation.step({ belt: `stack token ci --stack ${STACK} --allow bind=${HOST_PATH} --json`, exit: 0 });
    simulation.world.state.token = /"token": ?"([^"]+)"/.exec(simulation.trace.at(-1).output)?.[1];
  },
};
