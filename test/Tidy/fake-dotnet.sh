#!/usr/bin/env bash
# Stands in for "dotnet test" in RunnerTests. FIRST lists the outcomes of a run's tests t1, t2 …, and AGAIN those of a
# repeat: "pass", "skip", "repeat" or "final" for the failures that the test process records, "plain" for one that it
# does not record, and "crash". An outcome with a suffix, such as "final:1", belongs to that test.
while [ $# -gt 0 ]; do [ "$1" != --results-directory ] || folder=$2; shift; done
outcomes=$FIRST total=0 executed=0 passed=0 code=0 rows=
[ -z "${ORLEANS_RAFT_TEST_CASE-}" ] || { outcomes=$AGAIN; echo "$ORLEANS_RAFT_TEST_CASE" >>repeated; }
for outcome in $outcomes; do
  [ "$outcome" != crash ] || { code=1; crashed=yes; break; }
  total=$((total + 1)) result=Failed
  test=t$total
  [[ $outcome != *:* ]] || test=t${outcome#*:} outcome=${outcome%:*}
  case $outcome in
    pass) result=Passed passed=$((passed + 1)) ;;
    skip) result=NotExecuted ;;
    plain) code=1 ;;
    *)
      code=1
      echo "$outcome $test Sample.$test failure-$total.log" >>"$ORLEANS_RAFT_TEST_RECORD/failures"
      echo "the log of $test" >"$ORLEANS_RAFT_TEST_RECORD/failure-$total.log" ;;
  esac
  [ "$outcome" = skip ] || executed=$((executed + 1))
  rows+="<UnitTestResult id=\"\" testName=\"Sample.$test\" duration=\"00:00:01\" outcome=\"$result\" />"$'\n'
done
[ -n "${crashed-}" ] || : >"$ORLEANS_RAFT_TEST_RECORD/finished"
echo "$rows<Counters total=\"$total\" executed=\"$executed\" passed=\"$passed\" />" >"$folder/${folder##*/}.trx"
exit $code
