// Package schemas tests the schema registry with whole brokers and franz-go's registry client.
package schemas
