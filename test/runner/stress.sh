# Part of test/run: runs several copies of a test class at once, again and again (docs/internals/testing.md#stress).

# Prints the line "PROJECT FILTER" for the class.
stress_selection() {
  local project
  for project in "${projects[@]}"; do
    ! grep -rqE --include='*.cs' --exclude-dir=obj --exclude-dir=bin "^public [a-z ]*class $stress\b" "test/$project" ||
      echo "$project FullyQualifiedName~.$stress.${filter:+&($filter)}"
  done
}

# stress_copy NUMBER END: begins rounds until that time. Only the folders of rounds that fail are kept.
stress_copy() {
  local round=0 project selection folder good bad left
  while [ $round = 0 ] || [ "$(date +%s)" -lt "$2" ]; do
    round=$((round + 1))
    while read -r project selection; do
      folder=$results/$project.copy$1-round$round
      mkdir -p "$folder"
      run "$project" "copy$1-round$round" "$selection" </dev/null >"$folder/output.log" 2>&1
      tail -n 1 "$folder/output.log"
      read -r good bad left <"$folder/counts" || good=0 bad=1 left=0
      echo "$good $bad $left" >>"$results/counts-$1"
      sed -n 's/.*<UnitTestResult .* testName="\([^"]*\)".* outcome="\([A-Za-z]*\)".*/\2 \1/p' "$folder"/*.trx \
        >>"$results/outcomes-$1" 2>/dev/null
      [ "$bad" != 0 ] || rm -rf "$folder"
      # Where no test ran at all, another round would show the same.
      [ $((good + bad)) != 0 ] && ! grep -q ': no test ran$' "$folder/output.log" 2>/dev/null || return 0
    done < <(stress_selection)
  done
}

run_stress() {
  local copy running=() end=$(($(date +%s) + 60 * minutes))
  for ((copy = 1; copy <= copies; copy++)); do stress_copy $copy $end & running+=($!); done
  wait "${running[@]}"
}

# Prints the counts of each test, and where the logs of the failures are.
report_stress() {
  local folder
  echo "== passed failed"
  cat "$results"/outcomes-* | sed 's/&quot;/"/g' | awk '
    { outcome = $1; sub(/^[^ ]* /, ""); passed[$0] += outcome == "Passed"; failed[$0] += outcome == "Failed" }
    END { for (test in passed) printf "%9d %6d  %s\n", passed[test], failed[test], test }
  ' | sort -k 2,2nr -k 3
  for folder in "$results"/*/; do [ ! -d "$folder" ] || echo "A round has failed: ${folder}output.log"; done
}
