package console

import (
	"cmp"
	"errors"
	"io"
	"maps"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/browse"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/log/selector"
)

// scanTime need not follow the distance: every partition is read at least once, and the user can continue the search.
const (
	maxRecords   = 500
	tailRecords  = 200
	maxTailRows  = 1000 // as in tail.js
	scanTime     = 3 * time.Second
	maxLinkBytes = 14 << 10 // The URL shares the limit of the headers with a token.
)

func uncommittedField(label string) field {
	return field{Name: "uncommitted", Label: label, Type: checkbox}
}

func recordToolbar(r *request, partitions int) *toolbar {
	numbers := []choice{{"", "All"}}
	for n := range partitions {
		numbers = append(numbers, choice{digits(n), digits(n)})
	}
	return r.toolbar("Search", []field{
		{Name: "from", Label: "Start at", Choices: []choice{{"", "Newest"}, {"oldest", "Oldest"}, {"offset", "Offset"}, {"time", "Time"}}},
		{Name: "offset", Label: "Offset", When: "from=offset", Example: "100, or -10 for the last 10"},
		{Name: "time", Label: "Time", When: "from=time", Example: "-1h, 2026-01-31T13:00:00Z"},
		{Name: "partition", Label: "Partition", Choices: numbers},
		{Name: "filter", Label: "Text or filter", Wide: true, Mono: true, Example: "customer-113, json('$.total') > 100, or with a schema field('$.total') > 100"},
	}, append(formatFields(),
		field{Name: "limit", Label: "Page size", Choices: append([]choice{{"", "50"}}, choices("10", "200", "500")...)},
		uncommittedField("Include open and aborted transactions, and markers"),
	)...)
}

// position reads the fields "offset" and "time", between which another field chooses.
func (r *request) position(choice string) (offsets.Position, error) {
	switch choice {
	case "offset":
		return offsets.ParseOne("offset", r.get("offset"), r.now)
	case "time":
		return offsets.ParseTime("time", r.get("time"), r.now)
	}
	return offsets.ParseOne("position", choice, r.now)
}

func (r *request) browseQuery() (browse.Query, *recordSearch, error) {
	from, fromErr := r.position(cmp.Or(r.get("from"), "oldest"))
	after, afterErr := browse.ParseCursor(r.get("after"))
	most := int64(maxRecords)
	if after != nil {
		most = maxTailRows
	}
	limit, limitErr := r.integer("limit", pageSize, 1, most)
	partition, partitionErr := r.integer("partition", -1, 0, math.MaxInt32)
	resume, resumeErr := browse.ParseCursor(r.get("cursor"))
	q := browse.Query{
		Topic: r.topic(), After: after, Resume: resume, NewestFirst: !r.has("from"), Uncommitted: r.has("uncommitted"),
		Limit: int(limit), ScanFor: scanTime,
	}
	if resume == nil { // A relative position such as -1h has moved since the first page.
		q.From = from
	}
	if partition >= 0 {
		q.Partitions = []int32{int32(partition)}
	}
	search, searchErr := r.recordSearch()
	if search != nil {
		q.Matcher = search.matcher
	}
	return q, search, cmp.Or(searchErr, fromErr, limitErr, partitionErr, resumeErr, afterErr)
}

func topicRecords(r *request) (*page, error) {
	if r.console.o.NoRecords {
		return r.redirect(topicURL(r.topic()) + "/partitions")
	}
	p, d, err := topicPage(r)
	if err != nil {
		return nil, err
	}
	p.Toolbar = recordToolbar(r, d.Partitions)
	q, search, err := r.browseQuery()
	if err != nil {
		return p, err
	}
	found, err := r.readPage(q)
	if err != nil {
		return p, err
	}
	if r.has("download") {
		if err := checkExport(&q, found); err != nil {
			return p, err
		}
		return export(r, found.Records)
	}
	list := browsedList(r, &q, found)
	if search != nil {
		search.describe(p, list, found, d.ViewOf == "")
	}
	if found.Unfinished {
		p.add(notice{info, "The search is not finished.", plural(found.Remaining, "offset") + " remain. The next page continues it."})
	}
	if !q.Uncommitted && slices.ContainsFunc(d.PartitionList, func(p topics.Partition) bool {
		end, read := found.Ends[p.Partition]
		return read && p.Stable != nil && end < p.End && d.ViewOf == ""
	}) {
		p.add(notice{info, "An open transaction hides newer records.", "More options can include them."})
	}
	return p.add(list), nil
}

// checkExport refuses a file that would silently lack records of the page.
func checkExport(q *browse.Query, found *browse.Page) error {
	if err := found.Undecided.Err(); errors.Is(err, selector.ErrUnknownSchema) {
		return err
	}

	tailed := q.After != nil
	switch {
	case tailed && len(found.Offline) > 0:
		return ops.Errorf(ops.Unavailable, "cannot export the records of partitions without a leader: %s", idList(found.Offline))
	case tailed && found.Remaining > 0 && len(found.Records) < q.Limit:
		return invalid("the records of this tail are too large or too far apart for one export; search again and export each page, " +
			"or use sluice consume")
	}
	return nil
}

// noRecords explains an empty page.
func noRecords(q *browse.Query, found *browse.Page) empty {
	fromStart := q.From == offsets.Position{}
	var end int64
	for _, offset := range knownEnds(found) {
		end = max(end, offset)
	}

	switch {
	case q.Resume != nil:
		return empty{"No more records", "The previous pages had them all."}
	case !fromStart && end > 0:
		return empty{"No records from there on", "The highest end offset is " + digits(end) + ". Start at an earlier offset or time."}
	}
	return empty{"No records", "Produce a record, or start the live tail to watch records arrive."}
}

func knownEnds(found *browse.Page) browse.Cursor {
	ends := maps.Clone(found.Ends)
	maps.DeleteFunc(ends, func(_ int32, end int64) bool { return end == browse.UnknownEnd })
	return ends
}

func browsedList(r *request, q *browse.Query, found *browse.Page) *recordList {
	list := &recordList{
		Rows: r.recordRows(found.Records, inList), Status: plural(len(found.Records), "record"),
		Actions: []link{to("Export", r.with("download", "on"))},
		Empty:   noRecords(q, found), Offline: offlineList(found),
	}
	if q.Resume != nil {
		list.Pages = append(list.Pages, to("First page", r.with("cursor", "")))
	} else if q.NewestFirst {
		list.TailURL, list.After = withQuery(topicURL(q.Topic)+"/tail", r.http.URL.Query(), nil), found.Ends.String()
		if pinned := r.with("download", "on", "cursor", knownEnds(found).String()); len(pinned) <= maxLinkBytes {
			list.Actions[0].URL = pinned // The export has the records on the page, not those that arrive later.
		}
	}
	list.linkNext(r, found.Next.String())
	return list
}

func (l *recordList) linkNext(r *request, cursor string) {
	switch next := r.with("cursor", cursor); {
	case len(next) > maxLinkBytes:
		l.Footer = "The topic has too many partitions to page through. Select one."
	case cursor != "":
		l.Pages = append(l.Pages, to("Next page", next))
	}
}

// tail returns the rows that have arrived since the position that the browser sends.
func tail(r *request) (*page, error) {
	q, _, err := r.browseQuery()
	if err != nil {
		return nil, err
	}
	q.Limit, q.ScanFor = tailRecords, time.Second
	found, err := browse.Read(r.ctx, r.client, q)
	if err != nil {
		return nil, err
	}
	list := &recordList{Rows: r.recordRows(found.Records, inList), After: found.Ends.String(), Offline: offlineList(found)}
	if found.Remaining > 0 {
		list.Footer = "Skipped " + plural(found.Remaining, "offset") + " to keep up."
	} else if n := found.Undecided.Records; n > 0 {
		list.Footer = plural(n, "record") + " could not be decoded, and may match."
	}
	if joined := joinedTail(q.After, found); len(joined) > 0 {
		list.Footer = strings.TrimSpace(list.Footer + " The tail now includes partition " + idList(joined) + ". Search again for its earlier records.")
	}
	render(r, http.StatusOK, "tail", list)
	return nil, nil
}

// joinedTail returns the partitions that have a leader for the first time since the tail began.
func joinedTail(after browse.Cursor, found *browse.Page) (joined []int32) {
	for n := range knownEnds(found) {
		if after[n] == browse.UnknownEnd {
			joined = append(joined, n)
		}
	}
	slices.Sort(joined)
	return joined
}

func offlineList(found *browse.Page) string {
	if len(found.Offline) == 0 {
		return ""
	}
	return idList(found.Offline)
}

// export sends JSON Lines that preserve every byte, in the form of "sluice get -o jsonl". It leaves out markers.
func export(r *request, all []browse.Record) (*page, error) {
	var file response
	for i := range all {
		file.retained += all[i].Bytes()
	}
	file.stream = func(w io.Writer) error {
		for _, rec := range all {
			if rec.Marker != "" {
				continue
			}
			rec.Location = ask.Location{} // A Fetch response does not have it.
			if err := rec.WriteJSON(w); err != nil {
				return err
			}
			if _, err := io.WriteString(w, "\n"); err != nil {
				return err
			}
		}
		return nil
	}
	return r.download(r.topic()+".jsonl", file)
}

// recordAt reads the record that the parameter "offset" and a partition parameter select.
func (r *request) recordAt(partitionParam string, uncommitted bool) (*browse.Record, error) {
	partition, partitionErr := r.integer(partitionParam, 0, 0, math.MaxInt32)
	offset, offsetErr := r.integer("offset", 0, 0, math.MaxInt64)
	if err := cmp.Or(partitionErr, offsetErr); err != nil {
		return nil, err
	}
	found, err := browse.Read(r.ctx, r.client, browse.Query{
		Topic: r.topic(), Partitions: []int32{int32(partition)}, After: browse.Cursor{int32(partition): offset}, Limit: 1, Uncommitted: uncommitted,
	})
	if err != nil {
		return nil, err
	}
	if len(found.Records) == 0 || int64(found.Records[0].ID.Offset) != offset {
		return nil, ops.Errorf(ops.NotFound,
			"partition %d has no record at offset %d; retention or compaction may have removed it", partition, offset)
	}
	return &found.Records[0], nil
}

func oneRecord(r *request) (*page, error) {
	p := &page{Title: "Record", Crumbs: []link{to("Topics", "/topics"), r.topicLink()}}
	rec, err := r.recordAt("partition", false)
	if ops.KindOf(err) == ops.NotFound {
		if rec, err = r.recordAt("partition", true); err == nil {
			p.Badges = []badge{{"hidden from read_committed", warn}}
		}
	}
	if err != nil {
		return p, err
	}
	partition, offset := digits(rec.ID.Partition), digits(rec.ID.Offset)
	if r.has("download") {
		return r.download(rec.Topic+"-"+partition+"-"+offset+".bin", response{body: rec.Value})
	}
	p.Title = "Partition " + partition + ", offset " + offset
	p.Toolbar = r.toolbar("Apply", append(formatFields(), field{Name: "partition", Type: hidden}, field{Name: "offset", Type: hidden}))
	list := &recordList{Status: "ID " + rec.ID.String(), Rows: r.recordRows([]browse.Record{*rec}, inFull), Actions: []link{
		to("Browse from here", address(topicURL(rec.Topic), "from", "offset", "partition", partition, "offset", offset)),
	}}
	list.Rows[0].Open = true
	return p.add(list), nil
}
