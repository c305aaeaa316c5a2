package remote

const (
	// runBytes is the size of a request that reads ahead. The next one starts when less than that is left to read.
	runBytes = 8 << 20
	// firstRunBytes replaces it until the reader has shown that it continues.
	firstRunBytes = 2 << 20
	// objectsAhead bounds the later objects that are read ahead, and the earlier ones whose filters are.
	objectsAhead = 8
)

// run returns the size of a request that reads ahead.
func (o *object) run(limit int64) int64 { return min(limit, o.loader().cache.records.capacity/6) }

// within returns how many chunks, from one on in a direction, have at most n bytes. It counts at least one if there is any.
func (t *table) within(from, step int, n int64) (count int, size int64) {
	for i := from; i >= 0 && i < len(t.chunks); i += step {
		if count > 0 && size+int64(t.chunks[i].Size) > n {
			break
		}
		count, size = count+1, size+int64(t.chunks[i].Size)
	}
	return count, size
}

// readAhead loads what a reader needs from a chunk on, also in the following objects.
func (o *object) readAhead(t *table, from int, streamed bool) {
	l, run := o.loader(), o.run(firstRunBytes)
	if streamed {
		run = o.run(runBytes)
	}
	last := min(o.index+objectsAhead, len(o.in.objects)-1)
	for left := run; ; {
		count, size := t.within(from, 1, left)
		if present, absent := l.absent(count, func(i int) key { return o.key(chunkKind, from+i) }); absent > 0 {
			n, _ := t.within(from+present, 1, run)
			l.readAhead(o.chunkDownload(t, from+present, from+present+n))
		}
		if left -= size; left <= 0 || from+count < len(t.chunks) {
			return
		}
		for t = nil; t == nil; { // The chunks of an object follow at a later read, when its table has arrived.
			if o.index == last || left <= 0 {
				return
			}
			o, from = &o.in.objects[o.index+1], 0
			if c := l.peek(o.key(tableKind, 0)); c != nil {
				t = c.table
			} else {
				l.readAhead(o.tableDownload())
				left -= o.Bytes
			}
		}
	}
}

// readBehind loads the chunks up to one for a search, which goes backwards.
func (o *object) readBehind(t *table, last int) {
	count, _ := t.within(last, -1, o.run(runBytes))
	if present, absent := o.loader().absent(count, func(i int) key { return o.key(chunkKind, last-i) }); present == 0 && absent > 0 {
		o.loader().readAhead(o.chunkDownload(t, last+1-absent, last+1))
	}
}
