// Package recordjson is the JSON form of a record that sluice consume writes and sluice produce reads.
//
// Parse returns exactly the record that RowOf was given. It rejects whatever it would have to guess or repair, such as an
// unknown field or invalid UTF-8.
//
// Goroutines: none.
package recordjson
