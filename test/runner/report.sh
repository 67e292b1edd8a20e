# Part of test/run: what it prints while the tests run, and after them.

# Prints a line every few seconds with the runs that have not ended, until stop_progress.
start_progress() {
  (
    SECONDS=0
    while sleep "$1" >/dev/null 2>&1 && kill -0 $$ 2>/dev/null; do
      running=
      for marker in "$results"/*/running "$results"/repeats/*/running; do
        [ ! -f "$marker" ] || { marker=${marker%/*}; running+=" ${marker##*/}"; }
      done
      echo "   $SECONDS s:${running:- building}"
    done
  ) &
  progress=$!
}
stop_progress() {
  [ -n "${progress-}" ] || return 0
  # shellcheck disable=SC2046
  { kill "$progress" $(descendants "$progress"); wait "$progress"; } 2>/dev/null
  progress=
}

report_costs() {
  echo "== the slowest classes"
  cat "$results"/*/*.trx 2>/dev/null | awk '
    /<UnitTestResult / && match($0, / duration="[0-9:.]*/) {
      split(substr($0, RSTART + 11, RLENGTH - 11), time, ":")
      sub(/.* testName="/, ""); sub(/[("].*/, ""); sub(/\.[^.]*$/, ""); sub(/^Orleans\.Raft\./, "")
      seconds[$0] += time[1] * 3600 + time[2] * 60 + time[3]
    }
    END { for (class in seconds) printf "%6.0f s  %s\n", seconds[class], class }
  ' | sort -rn | head -n 15
  { printf 'wall s\tprocessor s\tprocesses\tclass\n'; cat "$results"/*/classes.tsv 2>/dev/null | sort -k 2,2nr; } >"$results/classes.tsv"
}

# A failed test's log can be thousands of lines long, so its name and the start of its error are repeated at the end.
report_failures() {
  local trx
  for trx in "$results"/*/*.trx; do
    [ ! -f "$trx" ] || awk -F 'testName="' -v flaky="${trx%/*}/flaky" '
      BEGIN { while ((getline line <flaky) > 0) { sub(/ .*/, "", line); is_flaky[line] = 1 } }
      /<UnitTestResult .*outcome="Failed"/ {
        sub(/".*/, "", $2); method = $2; sub(/\(.*/, "", method)
        print (method in is_flaky ? "FAILED AT FIRST " : "FAILED ") $2; is_failed = 1
      }
      is_failed && sub(/.*<Message>/, "") { left = 5 }
      left > 0 { left--; if (sub(/<\/Message>.*/, "")) left = 0; print "  " substr($0, 1, 300); is_failed = 0 }
    ' "$trx"
  done
}
