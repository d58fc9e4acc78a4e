/** A service's live log. It follows new lines until the user scrolls up. */
import type { VNode } from 'preact';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';

import { useCluster } from '../data/cluster.ts';
import { type LogLine, useLogs } from '../data/logs.ts';
import { dayOf, matcher, timestamp } from '../format.ts';
import { Card, Empty, Filter } from './basics.tsx';
import { setParam } from '../route.ts';

// biome-ignore lint/suspicious/noControlCharactersInRegex: terminal color codes start with ESC
const TERMINAL_CODES = /\u001b\[[\d;?]*[A-Za-z]/g;
/** Control characters other than tabs, and those that reverse the text around them. */
const CONTROLS = /(?!\t)[\p{Cc}\p{Bidi_Control}]/gu;

/** Preact skips a node that it has already rendered, so each line is converted only once a day. */
const rendered = new WeakMap<LogLine, { readonly today: string; readonly node: VNode }>();

/** The slot, or the node of a global service. */
const slotOf = ({ task }: LogLine): string => task.slice(task.indexOf('.') + 1);

function renderLine(line: LogLine, today: string): VNode {
  const known = rendered.get(line);
  if (known?.today === today) return known.node;

  const node = (
    <div key={line.id} class={line.stream}>
      <time title={line.time}>{timestamp(Date.parse(line.time), today)}</time>
      <span class="task">{slotOf(line)}</span>
      <span>{line.text.replace(TERMINAL_CODES, '').replace(CONTROLS, '\ufffd')}</span>
    </div>
  );
  rendered.set(line, { today, node });
  return node;
}

function Lines({ target, query }: { target: string; query: string }): VNode {
  const { lines, message } = useLogs(target);
  const box = useRef<HTMLDivElement>(null);
  const [frozen, setFrozen] = useState<readonly LogLine[] | null>(null);
  const source = frozen ?? lines;
  const today = dayOf(useCluster().now);
  const shown = useMemo(() => {
    const matches = matcher(query);
    return source.filter(({ text }) => matches([text])).map((line) => renderLine(line, today));
  }, [source, query, today]);
  useLayoutEffect(() => {
    if (frozen === null && shown.length > 0) box.current?.scrollTo(0, box.current.scrollHeight);
  }, [shown, frozen]);
  // The link of a failed task opens the page above its log.
  const showsOneTask = target.includes('.') && lines.length > 0;
  useLayoutEffect(() => {
    if (showsOneTask) box.current?.scrollIntoView({ block: 'nearest' });
  }, [showsOneTask]);
  const onScroll = (): void => {
    const { scrollHeight = 0, scrollTop = 0, clientHeight = 0 } = box.current ?? {};
    setFrozen(scrollHeight - scrollTop - clientHeight < 8 ? null : source);
  };
  return (
    <div class="log-frame" style={{ '--task-width': `${Math.max(0, ...source.map((line) => slotOf(line).length))}ch` }}>
      {message && <p class="note">{message}</p>}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the arrow keys scroll the log */}
      <div class="log" ref={box} onScroll={onScroll} role="log" aria-live="off" tabIndex={0}>
        {shown.length > 0 ? shown : <Empty>{source.length > 0 ? 'No lines match the filter' : 'No output yet'}</Empty>}
      </div>
      {frozen && (
        <button type="button" class="resume" onClick={() => setFrozen(null)}>
          Paused. Follow new lines
        </button>
      )}
    </div>
  );
}

/** `tasks` are names such as `shop_web.1`. */
export function Logs({
  service,
  tasks,
  params,
}: {
  service: string;
  tasks: readonly string[];
  params: URLSearchParams;
}): VNode {
  const target = params.get('task') ?? service;
  const query = params.get('q') ?? '';
  const setTarget = (name: string): void => setParam('task', name === service ? '' : name);

  const controls = (
    <>
      <select aria-label="Task" value={target} onChange={({ currentTarget }) => setTarget(currentTarget.value)}>
        {[...new Set([service, ...tasks, target])].map((name) => (
          <option key={name} value={name}>
            {name === service ? 'All tasks' : name.replace(`${service}.`, 'Task ')}
          </option>
        ))}
      </select>
      <Filter value={query} label="Filter lines" />
    </>
  );
  return (
    <Card title="Logs" aside={controls} class="flush">
      <Lines key={target} target={target} query={query} />
    </Card>
  );
}
