package api

// Table holds the rows of Supported that the first release had. Its length is part of its type, so it cannot grow.
//
// Deprecated: Use Supported, which lists every API.
var Table = func() (rows [len(releasedKeys)]Row) {
	for i, key := range releasedKeys {
		rows[i] = *lookup(Supported, key)
	}
	return rows
}()

var releasedKeys = [...]int16{
	0, 1, 2, 3, 8, 9, 10, 11, 12, 13, 14, 15, 16, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 32, 33,
	34, 35, 37, 42, 43, 44, 45, 46, 47, 55, 57, 60, 61, 64, 65, 66, 75, 80, 81, 94, 15000,
}
