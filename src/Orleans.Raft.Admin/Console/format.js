// Numbers, sizes and times as text.

export const number = value => value == null ? '–' : value.toLocaleString('en-US', { maximumFractionDigits: value >= 100 ? 0 : value >= 10 ? 1 : 2 });
export const count = (value, noun) => `${number(value)} ${noun}${value === 1 ? '' : 's'}`;
export const capital = word => word.charAt(0).toUpperCase() + word.slice(1);

// All times are in UTC, as the tool prints them. A date can be given wherever a time is asked for.
export const timeOfDay = (time, hasSeconds) => new Date(time).toISOString().slice(11, hasSeconds ? 19 : 16);
export const clock = (time, hasSeconds = true) => `${timeOfDay(time, hasSeconds)} UTC`;
export const date = time => time ? `${new Date(time).toISOString().slice(0, 10)} ${timeOfDay(time, true)}Z` : '–';

// As the tool prints a restore point's time: in UTC, and rounded up to milliseconds, so that the text chooses that restore point.
export const markTime = time => new Date(Date.parse(time.replace(/(\.\d{3})\d+/, '$1')) + (/\.\d{3}0*[1-9]/.test(time) ? 1 : 0)).toISOString();

export function bytes(value) {
  if (value == null) {
    return '–';
  }
  const unit = value < 1 ? 0 : Math.min(5, Math.floor(Math.log2(value) / 10));
  const scaled = value / 1024 ** unit;
  return `${Number(scaled.toFixed(unit && scaled < 100 ? 1 : 0))} ${['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'][unit]}`;
}

export function duration(from, to) {
  const seconds = Math.max(0, (new Date(to) - new Date(from)) / 1000);
  const [size, unit] = [[86400, 'd'], [3600, 'h'], [60, 'min']].find(([least]) => seconds >= 2 * least) ?? [1, 's'];
  return `${Math.floor(seconds / size)} ${unit}`;
}

/** Escapes the characters of a grain key that would be invisible, or would reverse the text around them. */
export const visible = text => text.replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, one => `\\u${one.codePointAt(0).toString(16).padStart(4, '0')}`);

/** A grain's key as the program wrote it. A guess of the silo follows the stored key. */
export function programKey({ key, programKey, keyKind }) {
  if (programKey == null || programKey === key) return visible(key ?? '');
  return visible(keyKind === 'unknown' ? `${key ?? ''} (${programKey}?)`.trim() : programKey);
}

/** A grain's stored key, where that is not the program's. */
export const storedKey = grain => visible(grain.key ?? '') === programKey(grain) ? '' : visible(grain.key ?? '');
