/** Compares the guards of a folder and a cluster, and combines them when it is unknown which are newer. Pure. */
import * as v from 'valibot';

import { coversPattern, matchesImage, mayOverlap } from '../images/reference.ts';
import { isSameValue, KEY_FILE } from './fact.ts';

const TrustRules = v.array(v.object({ images: v.string(), key: v.string() }));
export type TrustRules = v.InferOutput<typeof TrustRules>;

/** The rules in a value of `trust`. Empty if the key is not set. */
export const trustRulesIn = (value: unknown): TrustRules => (v.is(TrustRules, value) ? value : []);

/** Any one key may sign an image, so more patterns are stricter, but more keys for a pattern are not. */
function stricterTrust(own: TrustRules, shared: TrustRules): TrustRules {
  const agreed = shared.filter((rule) => own.some(({ images, key }) => images === rule.images && key === rule.key));
  const kept = shared.filter((rule) => agreed.includes(rule) || !agreed.some(({ images }) => images === rule.images));
  const added = own.filter((rule) => !shared.some(({ images }) => matchesImage(images, rule.images)));
  return [...kept, ...added];
}

/** The stricter value of `protected` or `trust`, and the cluster's value of any other key. */
export function stricter(key: string, own: unknown, shared: unknown): unknown {
  if (key === 'protected' && own === true) return true;
  if (key === 'trust' && trustRulesIn(own).length > 0) return stricterTrust(trustRulesIn(own), trustRulesIn(shared));
  return shared;
}

/** Whether `after` may accept an image or a signature that `before` rejects. If in doubt, it does. */
function weakensTrust(before: TrustRules, after: TrustRules): boolean {
  const staysCovered = ({ images }: TrustRules[number]): boolean =>
    after.some((rule) => coversPattern(rule.images, images));
  const addsSigner = (rule: TrustRules[number]): boolean => {
    const trusted = before.filter(({ key }) => key === rule.key);
    const wasTrustedFor = (images: string): boolean => trusted.some((one) => coversPattern(one.images, images));
    return (
      !wasTrustedFor(rule.images) &&
      before.some(({ images }) => mayOverlap(images, rule.images) && !wasTrustedFor(images))
    );
  };

  return !before.every(staysCovered) || after.some(addsSigner);
}

/** Whether a change lifts `protected`, weakens `trust` or replaces one of its keys. */
export function weakens(key: string, before: unknown, after: unknown): boolean {
  if (key === 'protected') return before === true && after !== true;
  if (key === 'trust') return weakensTrust(trustRulesIn(before), trustRulesIn(after));
  return key.startsWith(KEY_FILE) && before !== null && !isSameValue(before, after);
}
