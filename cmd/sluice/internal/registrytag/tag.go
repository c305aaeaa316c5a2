package registrytag

import "github.com/twmb/franz-go/pkg/kmsg"

const tag uint32 = 0x51E8

// Put stores a URL. A request carries an empty one.
func Put(tags *kmsg.Tags, url string) { tags.Set(tag, []byte(url)) }

// Get returns the URL, and whether the tag is present.
func Get(tags *kmsg.Tags) (url string, found bool) {
	tags.Each(func(key uint32, value []byte) {
		if key == tag {
			url, found = string(value), true
		}
	})
	return url, found
}
