package cli

import "log/slog"

// aliasedError marks a value that withErrAlias has handled, because slog passes it the members of its result too.
type aliasedError struct{ value slog.Value }

// withErrAlias repeats the field "error" as "err", which the first release used in some of its JSON log lines.
func withErrAlias(_ []string, a slog.Attr) slog.Attr {
	if a.Key != "error" {
		return a
	}
	if done, ok := a.Value.Any().(aliasedError); ok {
		return slog.Attr{Key: a.Key, Value: done.value}
	}
	return slog.GroupAttrs("", slog.Any(a.Key, aliasedError{a.Value}), slog.Attr{Key: "err", Value: a.Value})
}
