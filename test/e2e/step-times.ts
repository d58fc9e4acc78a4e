/** Computes the duration of each step of a belt command from its `--progress json` output on stderr. */

/** A suffix for a bash command that timestamps each line of stderr. */
export const TIMESTAMP_STDERR = '2> >(while read -r line; do echo "$EPOCHREALTIME $line" >&2; done)';

/** Routine progress events. */
const PROGRESS_EVENTS: readonly string[] = ['step', 'begin', 'progress', 'end'];

export interface StepTimes {
  /** One line per step, followed by the other output. */
  readonly summary: readonly string[];
  /** Seconds spent on anything but creating machines and installing engines. */
  readonly remainingSeconds: number;
}

/** `startedAt` (ms since 1970) and `total` (seconds) refer to the whole command. `stderr` must be {@link TIMESTAMP_STDERR}. */
export function stepTimes(stderr: string, startedAt: number, total: number): StepTimes {
  const lines = [...stderr.matchAll(/^([\d.]+) (.*)$/gm)].map(([, at, text = '']) => {
    const event = text.startsWith('{') ? (JSON.parse(text) as { event: string; do?: string; on?: string[] }) : null;
    return { at: Number(at) - startedAt / 1000, text, event };
  });
  const steps = lines.filter(({ event }) => event?.event === 'step');
  const parts = steps.map(({ at, event }, index) => ({
    do: event?.do ?? '',
    on: event?.on?.join(' '),
    seconds: (steps[index + 1]?.at ?? total) - at,
  }));
  const others = lines.flatMap(({ event, text }) => (PROGRESS_EVENTS.includes(event?.event ?? '') ? [] : [text]));
  const separate = parts.filter((part) => ['create', 'bootstrap'].includes(part.do));
  return {
    summary: [...parts.map((part) => `${part.seconds.toFixed(1).padStart(7)} s  ${part.do} ${part.on}`), ...others],
    remainingSeconds: separate.reduce((left, { seconds }) => left - seconds, total),
  };
}
