import { h } from '../dom.js';
import { get, post } from '../api.js';
import { number, visible } from '../format.js';
import { action, card, confirm, empty, facts, heading } from '../parts.js';
import { jobTable } from '../tables.js';

// A silo hands out the states that a job has found only once, so they are kept here.
const found = new Map();

async function load(view) {
  const [{ moves }, all] = await Promise.all([get('moves'), get('jobs')]);
  const jobs = all.jobs.filter(job => job.kind.startsWith('move-')).slice(0, 5);
  const [latest] = jobs;
  if (latest?.result?.failed > 0 && latest.ended && !found.has(latest.id) && view.access.canChange && view.access.canReadStates) {
    found.set(latest.id, await post(`jobs/${latest.id}/state`).then(answer => answer.problems, error => [{ reason: error.message }]));
  }
  return { moves, jobs, problems: found.get(latest?.id) ?? [] };
}

const run = (view, move, route, verb, text, more = {}) => action(view, `${verb}…`, () => confirm(view, {
  title: `${verb}: “${visible(move.provider)}”?`,
  text,
  verb,
  phrase: more.allowUnlisted ? 'allow-unlisted' : more.confirmation,
  isDangerous: Boolean(more.confirmation),
  run: () => post(`moves/${route}`, { provider: move.provider, ...more }),
}), more.confirmation ? 'risky' : 'plain');

const listProblems = problems => problems.map(({ state, reason }) => h('p.notice.bad', visible(state ? `${state}: ${reason}` : reason)));

function renderMove(view, move) {
  const canStart = move.phase === (move.isOutward ? 'in-raft' : 'in-other');
  const isMoving = move.phase === 'moving';
  // The silo refuses to finish such a move, unless the operator overrules it.
  const allowUnlisted = !move.isOutward && (!move.listsAll || move.unlisted > 0 || move.copied === 0);
  return card(visible(`${move.provider} ${move.isOutward ? 'to' : 'from'} ${move.otherProvider}`),
    h('div.padded',
      h('p', visible(move.summary)),
      isMoving && facts(['Copied', number(move.copied)], ['Failed', number(move.failed)], ['Pending', number(move.pending)], ['Unlisted', number(move.unlisted)], ['Skipped', number(move.skipped)]),
      listProblems(move.problems)),
    canStart && run(view, move, 'rehearse', 'Rehearse', 'Every state is read and checked. Nothing is changed.'),
    canStart && !move.hasCopies && run(view, move, 'start', 'Start', move.effects.start),
    isMoving && run(view, move, 'compare', 'Compare', 'Every state is read from both storages. Nothing is changed.'),
    isMoving && run(view, move, 'repair', 'Repair', move.effects.repair),
    move.hasCopies && run(view, move, 'resume', 'Resume', move.effects.resume, { confirmation: 'resume' }),
    move.hasCopies && run(view, move, 'discard', 'Discard', move.effects.discard, { confirmation: 'discard' }),
    isMoving && run(view, move, 'back', 'Back', move.effects.back),
    isMoving && move.isSettled && run(view, move, 'finish', allowUnlisted ? 'Finish anyway' : 'Finish', move.effects.finish, { confirmation: 'finish', allowUnlisted }));
}

export default {
  order: 64,
  path: 'moves',
  title: 'Moves',
  icon: 'M4 8h14M14 4l4 4-4 4M20 16H6M10 12l-4 4 4 4',
  load,
  render: ({ moves, jobs, problems }, view) => [
    heading('Moves', 'A provider takes over the states of another grain storage, or hands its own over, while grains use them.'),
    moves.length === 0 ? card(null, empty('No provider declares a move.')) : moves.map(move => renderMove(view, move)),
    jobs.length > 0 && card('Jobs', [jobTable(view, jobs), problems.length > 0 && h('div.padded', listProblems(problems))]),
  ],
};
