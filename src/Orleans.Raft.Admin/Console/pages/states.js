import { h } from '../dom.js';
import { get, post } from '../api.js';
import { bytes, programKey, visible } from '../format.js';
import { action, card, confirm, cursorPager, empty, facts, groupLink, heading, href, search, select, table } from '../parts.js';

async function load({ parameters: { id, type, prefix, programKey, after } }) {
  return id ? get('state', { id }) : Object.assign(...await Promise.all([get('state-types'), get('states', { type, prefix, programKey, after, limit: 50 })]));
}

const renderList = ({ types, states, next }, view) => [
  heading('States', 'The stored states of grains. Reading one here does not activate its grain.', h('button', { type: 'button', onclick: view.refresh }, 'Refresh')),
  card(null, [
    h('div.filters',
      select('Grain type', view.parameters.type, [['', 'All types'], ...[...new Set(types.map(kind => kind.type))].map(type => [type, visible(type)])],
        type => view.set({ type, after: null })),
      search('Key starts with', view.parameters.prefix, 'Integer keys are hexadecimal', prefix => view.set({ prefix, after: null })),
      search('Key in the program', view.parameters.programKey, 'Such as 42, or a GUID', programKey => view.set({ programKey, after: null }))),
    states.length === 0 ? empty('No state matches.') : table(states, state => state.id, [
      { title: 'Key', cell: state => h('a.key', { href: href('states', { id: state.id }) }, visible(state.key) || '(empty)') },
      { title: 'Key in the program', cell: state => h('div.key', programKey(state)) },
      { title: 'Grain type', cell: state => h('div.key', visible(state.type)) },
      { title: 'State', cell: state => visible(state.name), isMinor: true },
      { title: 'Group', cell: state => groupLink(state.group), isMinor: true },
      { title: 'Size', cell: state => bytes(state.bytes), isNumber: true },
    ]),
    cursorPager(view, states.length, next),
  ]),
];

const clear = (view, state) => confirm(view, {
  title: 'Clear this state?',
  text: [
    `The state “${visible(state.name)}” of ${visible(state.grain)} is deleted on all replicas. Only a backup can bring it back, with the command “orleans-raft state restore”.`,
    'If the grain is active, it keeps its copy in memory, and its next write fails with a conflict.',
  ],
  phrase: 'clear',
  verb: 'Clear',
  isDangerous: true,
  run: () => post('state/clear', { id: state.id, etag: state.etag }),
  then: () => view.go({ id: null, type: state.type }),
});

// Colours the names and the strings of a JSON text, unless it is so long that this would be slow.
function highlight(json) {
  const parts = json.length > 100000 ? [json] : json.split(/("(?:[^"\\]|\\.)*":?)/);
  return parts.map((part, place) => place % 2 ? h(part.endsWith(':') ? 'span.name' : 'span.string', visible(part)) : part);
}

const renderOne = ({ state, serializer, valueType, value, note, payload }, view) => [
  heading(h('span.key', visible(state.key)), visible(programKey(state) ? state.grain : state.type),
    h('button', { type: 'button', onclick: view.refresh }, 'Refresh'),
    action(view, 'Clear…', () => clear(view, state), 'risky')),
  card(null, facts(
    ['State', visible(state.name)],
    ['Group', groupLink(state.group)],
    ['Size', bytes(state.bytes)],
    ['ETag', h('code', state.etag)],
    ['Type', valueType ?? 'Unknown'],
    ['Serializer', serializer.replace('GrainStorageSerializer', '')])),
  note ? card('Bytes, in Base64', [h('p.padded.soft', note), h('pre', payload)]) : card('Value', h('pre', highlight(JSON.stringify(value, null, 2)))),
];

export default {
  order: 60,
  path: 'states',
  title: 'States',
  icon: 'M4 6c0-4 16-4 16 0s-16 4-16 0v12c0 4 16 4 16 0V6M4 12c0 4 16 4 16 0',
  needsStates: true,
  isManual: true,
  load,
  render: (data, view) => data.state ? renderOne(data, view) : renderList(data, view),
};
