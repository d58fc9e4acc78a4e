/** Rejects `trust` patterns that no image can match. Pure. */
import { trustRulesIn } from '../planning/facts/stricter.ts';
import { configError } from './config-problem.ts';

const MISTAKES: readonly (readonly [pattern: RegExp, advice: string])[] = [
  [/:\/\//, 'Remove the URL scheme.'],
  [/[{},|]/, 'Write one rule for each pattern.'],
  [/\s/, 'Remove the white space.'],
  [/[^\w.*/:@-]/, 'The only wildcard is *.'],
  [/\/$/, 'Add * after the final slash.'],
  [/^[./:@-]|\/[./:@-]/, 'Each part of a name starts with a letter or a digit.'],
  [/^([^/*:]+\.[a-z\d]+|localhost)(:\d+)?$/i, 'Add /* to cover a registry.'],
];

/**
 * Throws `config` with every such pattern. The schema accepts them, because a file that an earlier release accepted
 * must not block the commands that verify no image.
 */
export function requireUsablePatterns(trust: unknown, place: string): void {
  const problems = trustRulesIn(trust).flatMap(({ images }) => {
    const withoutIpv6 = images.replace(/^\[[\da-f]*:[\da-f:]+\]/i, 'localhost');
    const [, advice] = MISTAKES.find(([pattern]) => pattern.test(withoutIpv6)) ?? [];
    return advice === undefined
      ? []
      : { place, message: `trust: ${JSON.stringify(images)} matches no image. ${advice}` };
  });
  if (problems.length > 0) throw configError(problems);
}
