/** Nodes by datacenter and group. A few nodes are labelled tiles, and many are cells on a canvas. */
import type { VNode } from 'preact';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';

import { counted, number, percent } from '../format.ts';
import type { NodeView } from '../model.ts';
import { linkTo } from '../route.ts';
import { countNodes, datacenterTitle, describeCounts, NODE_STATES, roleOf, sortedGroups } from '../states.ts';
import { color, useTheme } from '../theme.ts';
import { Card } from './basics.tsx';
import { useWidth } from './use-width.ts';

export const COLORINGS = { health: 'Health', cpu: 'CPU', memory: 'Memory', disk: 'Disk' } as const;
export type Coloring = keyof typeof COLORINGS;

/** The upper bounds of the load colors, in percent. */
const LOAD_STEPS = [25, 50, 75, 90, Infinity];
const TILES_MAX = 150;
const TASKS_MAX = 12;

/** The name of a color variable. A node that is down keeps its color in every mode. */
function toneOf(node: NodeView, coloring: Coloring): string {
  if (coloring === 'health' || node.state === 'down') return NODE_STATES[node.state];
  const load = node.load?.[coloring];
  return load == null ? 'idle' : `load${LOAD_STEPS.findIndex((step) => load < step)}`;
}

function describe(node: NodeView): string {
  const { name, state, reason, load } = node;
  const usage = load && `\nCPU ${percent(load.cpu)}, memory ${percent(load.memory)}, ${counted(load.tasks, 'task')}`;
  return `${name}: ${roleOf(node)}, ${reason ?? state}${usage ?? ''}`;
}

export function Legend({ nodes, coloring }: { nodes: readonly NodeView[]; coloring: Coloring }): VNode {
  const states = useMemo(() => Map.groupBy(nodes, ({ state }) => state as string), [nodes]);
  const keys =
    coloring === 'health'
      ? Object.entries(NODE_STATES).flatMap(([state, tone]) =>
          states.has(state) ? [[tone, `${number(states.get(state)?.length ?? 0)} ${state}`]] : [],
        )
      : [
          ...LOAD_STEPS.map((step, index) => [`load${index}`, step > 100 ? '90% and more' : `under ${step}%`]),
          ['idle', 'not measured'],
          ['critical', 'down'],
        ];
  return (
    <div class="legend">
      {keys.map(([tone, text]) => (
        <span key={text} class={`key tone-${tone}`}>
          {text}
        </span>
      ))}
    </div>
  );
}

interface GroupProps {
  readonly nodes: readonly NodeView[];
  readonly coloring: Coloring;
}

function Tiles({ nodes, coloring }: GroupProps): VNode {
  const caption = (node: NodeView): string => {
    if (coloring !== 'health' && node.state !== 'down') return percent(node.load?.[coloring] ?? null);
    if (node.state !== 'ready') return node.state;
    return node.role === 'manager' ? roleOf(node) : node.load?.tasks ? counted(node.load.tasks, 'task') : 'ready';
  };
  return (
    <div class={nodes.some(({ tasks }) => tasks?.length) ? 'tiles with-tasks' : 'tiles'}>
      {nodes.map((node) => (
        <a
          key={node.name}
          class={`tile tone-${toneOf(node, coloring)}`}
          href={linkTo({ kind: 'node', name: node.name })}
          title={describe(node)}
        >
          <b>{node.name}</b>
          <span>{caption(node)}</span>
          {node.tasks?.slice(0, TASKS_MAX).map((task) => (
            <span key={task} class="tile-task">
              {task}
            </span>
          ))}
          {node.tasks && node.tasks.length > TASKS_MAX && <span>and {node.tasks.length - TASKS_MAX} more</span>}
        </a>
      ))}
    </div>
  );
}

/** The table below the map offers the same nodes to keyboards and screen readers. */
function Cells({ nodes, coloring, pitch }: GroupProps & { pitch: number }): VNode {
  const [box, canvas] = [useRef<HTMLDivElement>(null), useRef<HTMLCanvasElement>(null)];
  const [width, theme] = [useWidth(box), useTheme()];
  const [hovered, setHovered] = useState<{ index: number; x: number; y: number } | null>(null);
  const columns = Math.max(1, Math.floor(width / pitch));
  const height = width === 0 ? 0 : Math.ceil(nodes.length / columns) * pitch;
  // The colors depend on the theme.
  useLayoutEffect(() => {
    const context = canvas.current?.getContext('2d');
    if (!context || width === 0) return;
    Object.assign(context.canvas, { width: width * devicePixelRatio, height: height * devicePixelRatio });
    context.scale(devicePixelRatio, devicePixelRatio);
    for (const [index, node] of nodes.entries()) {
      const [x, y, size] = [(index % columns) * pitch, Math.floor(index / columns) * pitch, pitch - 2];
      const tone = toneOf(node, coloring);
      // Healthy nodes are pale, so that the others stand out without relying on hue.
      context.globalAlpha = tone === 'ok' ? 0.45 : 1;
      context.fillStyle = color(tone);
      context.fillRect(x, y, size, size);
    }
  }, [nodes, coloring, width, height, columns, pitch, theme]);
  const indexAt = ({ offsetX, offsetY }: MouseEvent): number =>
    offsetX >= columns * pitch ? -1 : Math.floor(offsetY / pitch) * columns + Math.floor(offsetX / pitch);
  const open = (event: MouseEvent): void => {
    const name = nodes[indexAt(event)]?.name;
    if (name !== undefined) location.hash = linkTo({ kind: 'node', name });
  };
  const node = hovered && nodes[hovered.index];
  return (
    <div class="cells" ref={box} role="img" aria-label={`Map of ${counted(nodes.length, 'node')}`}>
      <canvas
        ref={canvas}
        style={{ height: `${height}px`, cursor: node ? 'pointer' : 'default' }}
        onMouseMove={(event) => setHovered({ index: indexAt(event), x: event.clientX, y: event.clientY })}
        onMouseLeave={() => setHovered(null)}
        onClick={open}
      />
      {node && (
        <div
          class="tooltip"
          style={{ left: `${Math.min(hovered.x + 12, innerWidth - 260)}px`, top: `${hovered.y + 16}px` }}
        >
          {describe(node)}
        </div>
      )}
    </div>
  );
}

const ROLE_GROUPS = { manager: 'managers', worker: 'workers', machine: 'not in the swarm', unknown: 'unknown role' };
const groupOf = ({ group, role }: NodeView): string => group ?? ROLE_GROUPS[role];

function summaryOf(nodes: readonly NodeView[]): string {
  const counts = countNodes(nodes);
  return counts.total === 0 ? '' : describeCounts(counts).join(' ');
}

export function NodeMap({ nodes, coloring }: GroupProps): VNode {
  const datacenters = useMemo(
    () =>
      sortedGroups(nodes, ({ datacenter }) => datacenter).map(([name, own]) => ({
        name,
        summary: summaryOf(own),
        groups: sortedGroups(own, groupOf)
          .map(([group, members]) => ({ group, members, isManagers: members[0]?.role === 'manager' }))
          .toSorted((a, b) => Number(b.isManagers) - Number(a.isManagers)),
      })),
    [nodes],
  );
  return (
    <div class="map">
      {datacenters.map(({ name, summary, groups }) => (
        <Card key={name} title={datacenterTitle(name)} source="nodes" aside={summary}>
          {groups.map(({ group, members, isManagers }) => (
            <div key={group} class="map-group">
              <h3>
                {group} <span>{number(members.length)}</span>
              </h3>
              {nodes.length <= TILES_MAX || (isManagers && members.length < 10) ? (
                <Tiles nodes={members} coloring={coloring} />
              ) : (
                <Cells nodes={members} coloring={coloring} pitch={nodes.length > 1_500 ? 9 : 16} />
              )}
            </div>
          ))}
        </Card>
      ))}
    </div>
  );
}
