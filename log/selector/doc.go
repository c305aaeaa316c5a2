// Package selector is the language of filters: the WHERE clause of SQL92 as message selectors have
// it, over the fields of one record. A text is compiled once, to functions that are called for each
// record.
//
//	text --lex--> tokens --parse--> expression --compile--> tests <--Match-- record
//
//	header('region') = 'eu' AND json('$.total') > 100        docs/develop/views.md is the reference
//
// Invariants:
//
//	F1  Any text gives a filter or an error that names the place and what was expected there. It costs
//	    no more than MaxText and MaxDepth allow.
//	F2  A comparison takes time linear in the size of the record, whatever the length of its pattern or
//	    list of constants. Each JSON path is followed once per record, and a long list of headers is read once.
//	F3  A comparison with what is not there is neither true nor false, and stays so under NOT
//	    (three-valued logic). What cannot be evaluated is the same, and is counted.
//	F4  Match allocates nothing, but for strings of JSON that hold escapes, repeated members and very long numbers.
//	F5  The result for a record never changes. Where it depends on a schema that is not available, Decide fails.
//
// This package starts no goroutine. A Filter may be used by many at once, a Matcher by one.
package selector
