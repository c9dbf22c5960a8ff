# Prints the output of each failed test in a suite's log, with the command that reruns it. If the log names no test, prints its end.
#
# usage: awk -v suite=NAME -v rerun=COMMAND -f hack/test/failures.awk LOG

function report(name, output, command) {
  printf "\n=== %s failed: %s\n%s\nrerun: %s\n", suite, name, output, command
  reported++
}

{ tail[NR % 40] = $0 }

# Rust prints each test's output under a heading. Afterwards, cargo names the test binary.
/^---- .* stdout ----$/ { names[++count] = substr($0, 6, length($0) - 17); is_output = 1; next }
/^failures:$/ { is_output = 0 }
/^error: .* to rerun pass `/ {
  split($0, quoted, "`")
  # With one package, cargo would select other features, and compile the dependencies again.
  sub(/^-p [^ ]+ /, "", quoted[2])
  for (i = done + 1; i <= count; i++) {
    filter = quoted[2] == "--doc" ? "" : " -- --include-ignored --exact " names[i]
    report(names[i], outputs[i], "cargo test --workspace " quoted[2] filter)
  }
  done = count
}

# pytest prints the output under headings too, and then a summary with one line for each test.
/^=+ (FAILURES|ERRORS) =+$/ { is_pytest = 1; next }
/^=+ short test summary info =+$/ { is_pytest = is_output = 0 }
is_pytest && /^_+ .* _+$/ {
  gsub(/^_+ (ERROR at [a-z]+ of )?| _+$/, "")
  names[++count] = $0
  is_output = 1
  next
}
/^(FAILED|ERROR) tests\/clients\// {
  for (i = done + 1; i <= count; i++) report(names[i], outputs[i], "hack/clients-test.sh -k '" names[i] "'")
  done = count
}

# In a backtrace, the frames of the runtime would push the panic's message out of view.
/^ +[0-9]+: <?(__rustc|alloc|core|std|tokio)::/ { runtime_frame = NR; next }
/^ +at / && NR == runtime_frame + 1 { next }

is_output { outputs[count] = outputs[count] $0 "\n" }

END {
  if (reported) exit
  for (i = NR > 40 ? NR - 39 : 1; i <= NR; i++) text = text tail[i % 40] "\n"
  report("the end of its log", text, rerun)
}
