# All off, then what pays here. The rules that are about this repository alone are tests in
# compat/tidy; `make lint` is for what a type checker knows.
version: "2"

run:
  timeout: 40m
  build-tags: [synctests, upgrade]
  modules-download-mode: readonly

linters:
  default: none
  enable:
    - depguard
    - errcheck
    - errorlint
    - exhaustive
    - forbidigo
    - godot
    - govet
    - ineffassign
    - nolintlint
    - revive
    - staticcheck
    - unconvert
    - unused
  settings:
    depguard:
      rules:
        everywhere:
          deny:
            - pkg: log$
              desc: log/slog, with the logger handed in, is the log here; package log is the records'
            - pkg: github.com/pkg/errors
              desc: fmt.Errorf with %w does it
            - pkg: github.com/stretchr/testify
              desc: plain testing says what differs
            - pkg: math/rand$
              desc: math/rand/v2, or the seed is hidden
    errcheck:
      exclude-functions:
        - (io.Closer).Close
        - (*os.File).Close
        - (net.Conn).Close
        - (net.Listener).Close
        - (github.com/sluicelog/sluice/log/vfs.File).Close
        - os.RemoveAll
        - os.Remove
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    exhaustive:
      # Where a switch must name all, it says so: //exhaustive:enforce.
      explicit-exhaustive: true
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.(Now|Since|Until|Sleep|After|AfterFunc|NewTimer|NewTicker|Tick)$
          msg: time is for the edges, take a clock.Clock
        - pattern: ^fmt\.Print
          msg: printing is for commands
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: dot-imports
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: errorf
        - name: exported
          arguments: [disableStutteringCheck]
        - name: increment-decrement
        - name: indent-error-flow
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: superfluous-else
        - name: unexported-return
        - name: unreachable-code
        - name: var-declaration
    staticcheck:
      checks: [all, -ST1000, -ST1003, -ST1016, -QF1001, -QF1002, -QF1008]
  exclusions:
    generated: strict
    rules:
      # Tests wait on real things at times, hold long tables and close without looking.
      - path: _test\.go$
        linters: [forbidigo, errcheck, exhaustive]
      - path: ^(kafkaproto/(clock|server|isolate|network/memnet)|cmd|compat)/
        linters: [forbidigo]
      # S2 is part of stored and sent formats, and the releases before cannot read its successor, MinLZ.
      - text: 'SA1019: github\.com/klauspost/compress/s2\.'
        linters: [staticcheck]

formatters:
  enable:
    - gofmt

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
