import { h } from '../dom.js';
import { get } from '../api.js';
import { bytes, number, visible } from '../format.js';
import { card, empty, heading, table } from '../parts.js';

const known = cell => queue => queue.problem ? '–' : cell(queue);
const laggingOf = queue => queue.problem ? visible(queue.problem) : queue.lagging.map(stream => h('div.key', visible(stream)));

export default {
  order: 76,
  path: 'streams',
  title: 'Streams',
  icon: 'M3 7h14l-3-3M3 12h18M3 17h14l-3 3',
  needsStates: true,
  // Each load wakes the queues' groups.
  isManual: true,
  load: () => get('streams'),
  render: ({ queues }, view) => [
    heading('Streams', 'The queues of Raft streams, and how far their slowest subscribers are behind.', h('button', { type: 'button', onclick: view.refresh }, 'Refresh')),
    card(null, queues.length === 0 ? empty('This cluster keeps no streams in Raft, because it does not call AddRaftStreams.') : table(queues, queue => queue.group, [
      { title: 'Provider', cell: queue => visible(queue.provider) },
      { title: 'Queue', cell: queue => number(queue.queue), isNumber: true },
      { title: 'Entries', cell: known(queue => number(queue.entries)), isNumber: true, isMinor: true },
      { title: 'Size', cell: known(queue => `${bytes(queue.bytes)} of ${bytes(queue.maxBytes)}`), isNumber: true },
      { title: 'Lag', cell: known(queue => number(queue.lag)), isNumber: true },
      { title: 'Oldest undelivered', cell: known(queue => queue.lag === 0 ? '' : `${number(Math.round(queue.lagSeconds))} s`), isNumber: true },
      { title: 'Dropped', cell: known(queue => number(queue.dropped)), isNumber: true, isMinor: true },
      { title: 'Furthest behind', cell: laggingOf },
    ])),
  ],
};
