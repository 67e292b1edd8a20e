import { h } from '../dom.js';
import { get, post } from '../api.js';
import { bytes, capital, count, number, visible } from '../format.js';
import { action, card, confirm, empty, heading, href, siloLink, table, toast } from '../parts.js';

const size = (title, field = 'bytes') => ({ title, cell: row => bytes(row[field]), isNumber: true });

// The API leaves out the keys for a viewer who may not read states.
const states = (rows, ifNone, ...figures) => rows.length === 0 ? empty(ifNone) : table(rows.map((row, place) => ({ ...row, place })), row => row.state.id ?? row.place, [
  { title: 'Provider', cell: row => visible(row.state.provider), isMinor: true },
  { title: 'Grain type', cell: row => h('div.key', visible(row.state.type)) },
  { title: 'Key', cell: ({ state }) => state.id ? h('a.key', { href: href('states', { id: state.id }) }, visible(state.key)) : 'Hidden' },
  { title: 'State', cell: row => h('div.key', visible(row.state.name)), isMinor: true },
  ...figures,
]);

async function drop(view, kind, choice) {
  const route = `orphans/${kind}/drop`;
  const plan = await get(route, choice).catch(error => ({ description: error.message }));
  if (!plan.confirmation) {
    return toast(visible(plan.description));
  }
  confirm(view, {
    title: `Delete the ${kind} of ${visible(choice.type)}?`,
    text: [plan.description, plan.warning].filter(Boolean).map(visible),
    phrase: 'delete',
    verb: 'Delete',
    isDangerous: true,
    run: () => post(route, { ...choice, confirmation: plan.confirmation, count: plan.isComplete ? plan.count : null }),
    then: () => { location.hash = href('jobs'); },
  });
}

/** A button that counts what a removed grain class has left behind, and deletes it after confirmation. */
export const dropButton = (view, kind, choice) => view.access.canReadStates && action(view, `Delete ${kind}…`, () => drop(view, kind, choice), 'risky');

export default {
  order: 25,
  path: 'usage',
  title: 'Usage',
  icon: 'M5 20V10M12 20V4M19 20v-7',
  load: () => get('usage'),
  render: ({ busiest, largest, types, parts, disks, uncounted, silent }, view) => [
    heading('Usage', 'Which states cause the load, and what takes the space.'),
    h('div', uncounted > 0 && h('p.notice', `The sizes leave out ${count(uncounted, 'group')}, not counted yet.`),
      silent.length > 0 && h('p.notice', `The figures leave out silos that did not answer: ${silent.join(', ')}.`)),
    card('Busiest states', states(busiest, 'No state was read or written in the last seconds.',
      { title: 'Writes/s', cell: row => number(row.writesPerSecond), isNumber: true },
      { title: 'Reads/s', cell: row => number(row.readsPerSecond), isNumber: true })),
    card('Largest states', states(largest, 'There are no states.', size('Size'))),
    card('States by grain type', types.length === 0 ? empty('There are no states.') : table(types, row => `${row.provider} ${row.type} ${row.name}`, [
      { title: 'Provider', cell: row => visible(row.provider), isMinor: true },
      { title: 'Grain type', cell: row => h('div.key', visible(row.type)) },
      { title: 'State', cell: row => h('div.key', visible(row.name)), isMinor: true },
      { title: 'States', cell: row => number(row.states), isNumber: true },
      size('Size'),
      types.some(row => row.isOrphaned) && { title: 'Use', cell: ({ isOrphaned, provider, type, name }) => isOrphaned &&
        h('div.actions', h('span.badge.warn', { title: 'The grain class of this state was removed.' }, 'Orphaned'), dropButton(view, 'states', { provider, type, name })) },
    ])),
    card('One copy of the data, uncompressed', table(parts, row => `${row.family} ${row.part}`, [
      { title: 'Family', cell: row => visible(row.family) },
      { title: 'Part', cell: row => capital(row.part) },
      { title: 'Rows', cell: row => number(row.rows), isNumber: true, isMinor: true },
      size('Size'),
    ])),
    card('Data directories', table(disks, row => row.silo, [
      { title: 'Silo', cell: row => siloLink(row.silo) },
      size('Log', 'log'), size('State', 'state'), size('Evidence', 'evidence'), size('Other', 'other'),
    ])),
  ],
};
