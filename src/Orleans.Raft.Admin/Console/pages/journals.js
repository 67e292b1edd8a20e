import { h } from '../dom.js';
import { get } from '../api.js';
import { bytes, number, programKey, visible } from '../format.js';
import { card, cursorPager, empty, heading, search, select, table } from '../parts.js';

const propertiesOf = journal => Object.entries(journal.properties).map(([name, value]) => h('div.key', visible(`${name} = ${value}`)));

export default {
  order: 75,
  path: 'journals',
  title: 'Journals',
  icon: 'M6 3h13v18H6zM9 8h7M9 12h7M4 7h2M4 12h2M4 17h2',
  needsStates: true,
  isManual: true,
  load: ({ parameters: { storage, prefix, programKey, after } }) => get('journals', { storage, prefix, programKey, after, limit: 50 }),
  render: ({ storages, storage, journals, next }, view) => [
    heading('Journals', 'The journals of durable grains and jobs that are stored in Raft groups.', h('button', { type: 'button', onclick: view.refresh }, 'Refresh')),
    card(null, storages.length === 0 ? empty('This cluster keeps no journals in Raft, because it does not call AddRaftJournalStorage.') : [
      h('div.filters',
        storages.length < 2 ? null : select('Storage', storage, storages.map(name => [name, visible(name)]), storage => view.set({ storage, after: null })),
        search('Id starts with', view.parameters.prefix, null, prefix => view.set({ prefix, after: null })),
        search('Key in the program', view.parameters.programKey, 'Such as 42, or a GUID', programKey => view.set({ programKey, after: null }))),
      journals.length === 0 ? empty('No journal matches.') : table(journals, journal => journal.id, [
        { title: 'Key', cell: journal => h('div.key', programKey(journal)) },
        { title: 'Id', cell: journal => h('div.key', visible(journal.id)) },
        { title: 'Size', cell: journal => bytes(journal.bytes), isNumber: true },
        { title: 'Appends', cell: journal => number(journal.appends), isNumber: true, isMinor: true },
        { title: 'Format', cell: journal => visible(journal.format), isMinor: true },
        { title: 'Properties', cell: propertiesOf, isMinor: true },
      ]),
      cursorPager(view, journals.length, next),
    ]),
  ],
};
