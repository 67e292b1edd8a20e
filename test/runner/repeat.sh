# Part of test/run: repeats failed tests once, and reports those that are flaky (docs/internals/testing.md#flaky-tests).
#
# The test process decides what may be repeated (TestFailure.cs), and writes a line "repeat|final CASE METHOD LOG" for each
# failure to the file "failures" of its run. A failure without such a line is final.

most_flaky=2
# More failures than this have a common cause, such as a fixture, and the run is red anyway.
most_repeats=5
# The flaky tests so far. .ci/run names one file for all its calls of test/run.
flaky_so_far=${ORLEANS_RAFT_FLAKY_SO_FAR:-$results/flaky.txt}

# Prints "FOLDER CASE METHOD FAILURES LOG" for each test case all of whose failures may be repeated. A case has several
# failures if it is a theory whose rows xunit cannot run separately.
repeatable() {
  local folder
  for folder in "$results"/*/; do
    [ ! -f "$folder/failures" ] || awk -v folder="${folder%/}" '
      { sub(/\r$/, "") }
      $1 != "repeat" { final[$2] = 1 }
      !count[$2]++ { method[$2] = $3; file[$2] = $4 }
      END { for (id in count) if (!(id in final)) print folder, id, method[id], count[id], file[id] }
    ' "$folder/failures"
  done | sort -k 3
}

# Adds a test to the committed list, unless it has an entry without a cause there.
remember_flaky() {
  echo "$1" >>"$flaky_so_far"
  grep -qE "^$1 *\|[^|]*\| *$" test/flaky.txt ||
    echo "$1 | $(git rev-parse --short HEAD 2>/dev/null || echo unknown) |" >>test/flaky.txt
}

# Runs each such case alone. If it passes, it counts as passed in its first run, unless too many tests are flaky.
repeat_failures() {
  local cases folder id method failures log name number=0 good bad left
  cases=$(repeatable)
  [ -n "$cases" ] || return 0
  if [ "$(wc -l <<<"$cases")" -gt $most_repeats ]; then
    echo "== more than $most_repeats tests on real time have failed, so none is repeated"
    return 0
  fi
  while read -r folder id method failures log; do
    name=${folder##*/} number=$((number + 1))
    echo "== repeating $method"
    ORLEANS_RAFT_TEST_CASE=$id results=$results/repeats \
      run "${name%.*}" "${name##*.}-$number" "FullyQualifiedName=$method" </dev/null
    read -r good bad left <"$results/repeats/$name-$number/counts" || continue
    [ "$good" -ge "$failures" ] && [ "$bad" = 0 ] && [ "$left" = 0 ] || continue
    echo "FLAKY $method failed, and passed when it was repeated. Its first failure:"
    sed 's/^/  /' "$folder/$log"
    remember_flaky "$method"
    echo "$method $folder/$log" >>"$folder/flaky"
    [ "$(wc -l <"$flaky_so_far")" -le $most_flaky ] || continue
    read -r good bad left <"$folder/counts" || continue
    [ "$bad" -ge "$failures" ] || continue
    echo "$((good + failures)) $((bad - failures)) $left" >"$folder/counts"
  done <<<"$cases"
}

report_flaky() {
  local flaky
  flaky=$(cat "$results"/*/flaky 2>/dev/null)
  [ -n "$flaky" ] || return 0
  sed 's/^\([^ ]*\) \(.*\)/FLAKY \1 (first failure: \2)/' <<<"$flaky"
  echo "Find the cause of each flaky test, and commit it with the test's line in test/flaky.txt."
  [ "$(wc -l <"$flaky_so_far")" -le $most_flaky ] || echo "More than $most_flaky tests are flaky, which fails the run."
}
