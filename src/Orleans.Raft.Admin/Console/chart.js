// A line chart with axes. The lines are SVG that stretches with the page, and the labels are HTML, so they keep their size.

import { h } from './dom.js';
import { clock, timeOfDay } from './format.js';

const minute = 60000;
const steps = 4;

// The time under the pointer, shared by all charts.
let pointed = null;

/** A series has a name, a tone and value(point). With isBinary the axis counts in powers of 1024, with isWhole in integers. */
export function chart(view, history, { title, unit, series, format, isBinary, isWhole }) {
  const points = history.points.map(point => ({ ...point, time: Date.parse(point.time) }));
  const end = points.at(-1)?.time ?? Date.parse(history.time);
  const span = Math.min(60 * minute, Math.max(minute, end - (points[0]?.time ?? end)));
  const step = axisStep(Math.max(0, ...points.flatMap(point => series.map(one => one.value(point) ?? 0))), isBinary, isWhole);
  const x = time => 100 * (1 - (end - time) / span);
  const y = value => 100 * (1 - value / (steps * step));
  const shown = pointed === null ? points.at(-1) : points.findLast(point => point.time <= pointed + history.intervalSeconds * 500);
  const aim = event => {
    const box = event.currentTarget.getBoundingClientRect();
    pointed = event.type === 'pointerleave' ? null : end - span * (box.right - event.clientX) / box.width;
    view.redraw();
  };
  return h('figure.card.chart',
    h('figcaption', h('h3', title), h('span.soft', pointed !== null && shown ? clock(shown.time) : unit)),
    h('div.plot', { role: 'img', 'aria-label': `${title} during the last ${Math.round(span / minute)} minutes`, onpointermove: aim, onpointerleave: aim },
      Array.from({ length: steps + 1 }, (_, i) => h('div.rule', { style: `top: ${y(i * step)}%` }, h('span', format(i * step)))),
      timeTicks(end, span).map(([time, label]) => h('span.tick', { style: `left: ${x(time).toFixed(2)}%` }, label)),
      h('svg', { viewBox: '0 0 100 100', preserveAspectRatio: 'none' }, series.toReversed().map(one =>
        runs(points.filter(point => point.time >= end - span), one.value, history.intervalSeconds * 2500).map(run => {
          const line = run.map(point => `${x(point.time).toFixed(2)} ${y(one.value(point)).toFixed(2)}`).join('L');
          return [
            h(`path.area.${one.tone}`, { d: `M${x(run[0].time).toFixed(2)} 100L${line}V100z` }),
            h(`path.line.${one.tone}${run.length === 1 ? '.dot' : ''}`, { d: `M${line}h0` }),
          ];
        }))),
      pointed !== null && shown && h('div.cursor', { style: `left: ${x(shown.time).toFixed(2)}%` }),
      points.length === 0 && h('p.empty', 'The first sample arrives within ten seconds.')),
    h('ul.legend', series.map(one => h(`li.${one.tone}`, one.name, h('b', format(shown && one.value(shown)))))));
}

function axisStep(most, isBinary, isWhole) {
  const base = isBinary && most > 0 ? 1024 ** Math.floor(Math.log2(most) / 10) : 1;
  const least = Math.max((most || steps) / base / steps, isWhole ? 1 : 0.01);
  const power = 10 ** Math.floor(Math.log10(least));
  return base * power * (isWhole ? [1, 2, 5, 10] : [1, 2, 2.5, 5, 10]).find(factor => factor * power >= least);
}

function timeTicks(end, span) {
  const step = minute * [1 / 3, 0.5, 1, 2, 5, 10, 15].find(minutes => span / (minutes * minute) <= 4);
  const ticks = [];
  for (let time = Math.ceil((end - span) / step) * step; time <= end - span / 25; time += step) {
    ticks.push([time, timeOfDay(time, step < minute)]);
  }
  return ticks;
}

// Splits the points where a value or a sample is missing, so that a gap is not drawn as a line.
function runs(points, value, maxGap) {
  const found = [[]];
  for (const point of points) {
    if (value(point) == null || point.time - found.at(-1).at(-1)?.time > maxGap) {
      found.push([]);
    }
    if (value(point) != null) {
      found.at(-1).push(point);
    }
  }
  return found.filter(run => run.length);
}
