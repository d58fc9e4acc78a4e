/** Generates docs/reference/labels.md from the table that drives validation. */
import { BELT_LABELS, type BeltLabel } from '../src/planning/docker/belt-labels.ts';

const item = ({ key, places, meaning, syntax }: BeltLabel): string =>
  `- \`${key}\` (${places.join(', ')}): ${meaning.replace(/\.$/, '')}. Value: ${syntax}`;

export function labelsPage(): string {
  const own = BELT_LABELS.filter(({ setBy }) => setBy === 'user');
  const reserved = BELT_LABELS.filter(({ setBy }) => setBy !== 'user');
  const onNodes = reserved.filter(({ places }) => places.includes('node'));
  const others = reserved.filter((label) => !onNodes.includes(label)).map(({ key }) => `\`${key}\``);
  return [
    '# Labels\n',
    '`belt deploy` refuses a `belt.` label that is unknown, reserved, misplaced or invalid. A rollback or restore keeps',
    'the labels that were deployed.\n',
    '## Labels that you set\n',
    'In a Compose file, the place "service" is `deploy.labels`, and "container" is `labels`. Without `belt deploy`, label',
    'the service instead of the container. A [deploy token](../guides/ci.md) can set all of these, except on nodes.\n',
    ...own.map(item),
    '\n## Labels that belt sets\n',
    'On nodes, for use in placement constraints:\n',
    ...onNodes.map(({ key, meaning }) => `- \`${key}\`: ${meaning}`),
    `\nThese are reserved for belt's own records: ${others.join(', ')}.\n`,
  ].join('\n');
}
