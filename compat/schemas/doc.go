// Package schemas tests the schema registry on the built binary, with franz-go's registry client.
package schemas
