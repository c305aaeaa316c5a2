package manual

import (
	"cmp"
	"math"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

const (
	maxWords = 16
	// maxPartial is the last rank at which a page is listed although no section of it has all the words.
	maxPartial   = 10
	excerptBytes = 80
	// synonymShare is how much a synonym counts beside the user's own word.
	synonymShare = 0.7
	// referenceShare is how much a reference page counts beside a task page.
	referenceShare = 0.7
	// programShare is how much an example program counts beside prose. Its identifiers match words by accident.
	programShare = 0.5
)

// Match is a page that a search found.
type Match struct {
	Page
	// Section is the heading of the part that matches best, and Excerpt the best line of that part.
	Section  string `json:"section"`
	Excerpt  string `json:"excerpt"`
	score    float64
	complete bool
}

// term is a word of a query: its stem, and then those of its synonyms. Its weight is higher the fewer sections have any of them.
type term struct {
	stems  []string
	weight float64
}

var (
	// ending is what a word of a query may lack in the text, so that "monitoring" finds "monitor".
	ending = regexp.MustCompile(`(\w{4})(?:ing|ed|es|[esy]|'s)$|(\w\w[^s])s$`)
	// doubled matches a consonant that an ending has doubled, so that "lagging" finds "lag". It omits t: a setting is not a set.
	doubled = regexp.MustCompile(`(\w\w)(?:(g)g|(n)n|(p)p)(?:ing|ed)$`)
	// fillers make a question of the words, and say nothing about its subject.
	fillers = strings.Fields("a an and are be can do does for from how i if in is it many me much my of on or should that the " +
		"this to up we what when where which why with you about as at by has have into its our there will would your get gets want")
	// endings are what a word of the text may add to a stem, so that "add" finds "adding" but not "address".
	endings = strings.Fields("s e es ed d ing ings y ies ied er ers r rs or ors ion ions ation ations ment ments al ly ure ures age ity ted ting ped ping ged ging ned ning")
	// synonyms leads from the words of users, before the colon, to those of the manual.
	synonyms = []string{
		"message event msg: record", "server node machine instance: broker node", "remove purge drop wipe clear: delete remove trim",
		"send publish write push: produce write", "read receive fetch print: consume read", "show see display: list describe",
		"config configuration option property parameter: setting configuration", "change modify edit update: change alter",
		"make new: create", "increase grow expand: add raise", "kept keep expire ttl: retention keep", "rewind reprocess: replay seek",
		"ram heap oom: memory", "folder path location stored: directory", "fast speed performance: throughput benchmark",
		"big biggest large largest maximum: size limit", "ssl https: tls", "permission authorization rbac: acl access",
		"login auth username credentials: authentication password", "ui gui web: console", "k8s: kubernetes", "fsync flush: sync durability",
		"crash dead die down broken: fail lost", "later schedule: delay", "s3 offload archive: bucket tier", "behind backlog: lag",
		"duplicate dedup: idempotence", "timestamp date yesterday: time", "search query: find lookup", "stuck hang: blocked hanging",
		"prevent accidental: protect",
		"undelete accidentally accident: mistake undo",
	}
	markup = regexp.MustCompile("\\]\\([^)]*\\)|[[`]|\\*\\*")
	// program matches a code block in a programming language. Commands count as prose.
	program = regexp.MustCompile("(?s)```(?:go|java|javascript|js|python)\n.*?```")
	// comment matches the marks for the tests and generators of the manual.
	comment = regexp.MustCompile(`(?s)<!--.*?-->`)
)

// Search returns the pages that have words of the query, the best match first. It leaves out the pages for contributors,
// and the changelog, which describes earlier releases. It also returns the words that no page has, not even as a synonym:
// the matches say nothing about those.
func Search(query string) (matches []Match, absent []string, err error) {
	words := strings.Fields(strings.ToLower(query))
	if len(words) == 0 || len(words) > maxWords {
		return nil, nil, ops.Errorf(ops.Invalid, "a search needs 1 to %d words, and has %d", maxWords, len(words))
	}
	pages, err := Pages()
	pages = slices.DeleteFunc(pages, func(p Page) bool { return strings.HasPrefix(p.Name, "contributing/") || p.Name == changelogName })
	parts := make([][]section, len(pages))
	for i, p := range pages {
		_, text, err := p.source()
		if err != nil {
			return nil, nil, err
		}
		parts[i] = sections(comment.ReplaceAllString(text, ""))
		for j, s := range parts[i] {
			parts[i][j].lower = strings.ToLower(s.text)
			parts[i][j].prose = program.ReplaceAllString(parts[i][j].lower, "")
		}
	}
	terms, absent := weigh(words, slices.Concat(parts...))
	for i, p := range pages {
		if m := p.match(parts[i], terms); m.score > 0 {
			matches = append(matches, m)
		}
	}
	slices.SortStableFunc(matches, func(a, b Match) int { return cmp.Compare(b.score, a.score) })
	first := min(len(matches), maxPartial)
	return append(matches[:first], slices.DeleteFunc(matches[first:], func(m Match) bool { return !m.complete })...), absent, err
}

// weigh returns the terms of a query, each with its inverse document frequency, and the words that no section has.
func weigh(words []string, all []section) (terms []term, absent []string) {
	if rest := slices.DeleteFunc(slices.Clone(words), func(w string) bool { return slices.Contains(fillers, w) }); len(rest) > 0 {
		words = rest
	}
	for _, word := range words {
		word = cmp.Or(strings.Trim(word, `?!.,;:"'`), word)
		t, found := term{stems: []string{stem(word)}}, 0.0
		for _, row := range synonyms {
			if from, to, _ := strings.Cut(row, ":"); slices.ContainsFunc(strings.Fields(from), func(w string) bool { return count(w, t.stems[0]) > 0 }) {
				for _, w := range strings.Fields(to) {
					if !slices.Contains(t.stems, stem(w)) {
						t.stems = append(t.stems, stem(w))
					}
				}
			}
		}
		for _, s := range all {
			found += min(t.count(s.lower), 1)
		}
		if found == 0 && !slices.Contains(absent, word) {
			absent = append(absent, word)
		}
		t.weight = math.Log(1 + float64(len(all))/(1+found))
		terms = append(terms, t)
	}
	return terms, absent
}

func stem(word string) string {
	if doubled.MatchString(word) {
		return doubled.ReplaceAllString(word, "$1$2$3$4")
	}
	return ending.ReplaceAllString(word, "$1$2")
}

// match adds the scores of the page's name, its row in the index, and its best section. A section adds those of its heading and
// its best line, where the words stand together. The reference counts less than a task page.
func (p Page) match(parts []section, terms []term) Match {
	m, best := Match{Page: p, Section: p.Title}, ""
	for i, s := range parts {
		m.complete = m.complete || !slices.ContainsFunc(terms, func(t term) bool { return t.count(s.lower) == 0 })
		body := max(bodyScore(s.prose, terms), programShare*bodyScore(s.lower, terms))
		if sum := body + score(strings.ToLower(s.heading), terms, 0); sum > m.score {
			if m.score, best = sum, s.text; i > 0 {
				m.Section = s.heading
			}
		}
	}
	m.score += score(path.Base(p.Name), terms, 0)/2 + score(strings.ToLower(p.Title+" "+p.Summary), terms, 0)
	if strings.HasPrefix(p.Name, "reference/") {
		m.score *= referenceShare
	}
	m.Excerpt = cmp.Or(excerpt(best, terms), p.Summary)
	return m
}

// bodyScore adds the scores of a section's text in lower case, and of its best line.
func bodyScore(text string, terms []term) float64 {
	var best float64
	for line := range strings.Lines(text) {
		best = max(best, score(line, terms, 0))
	}
	return 2*score(text, terms, 0.5+float64(len(text))/1500) + best/2
}

// score adds the weights of the terms in a text in lower case. As in BM25, a term that occurs half times gets half of its
// weight, so that one more term counts more than a repetition.
func score(text string, terms []term, half float64) (sum float64) {
	for _, t := range terms {
		if n := t.count(text); n > 0 {
			sum += t.weight * n / max(n+half, 1)
		}
	}
	return sum
}

// excerpt returns the words of a section's line that match best. A synonym counts only if the section lacks the user's word.
func excerpt(text string, terms []term) (best string) {
	_, body, _ := strings.Cut(text, "\n")
	terms = slices.Clone(terms)
	for i, t := range terms {
		if count(strings.ToLower(body), t.stems[0]) > 0 {
			terms[i].stems = t.stems[:1]
		}
	}
	var most float64
	for line := range strings.Lines(body) {
		if s := score(strings.ToLower(line), terms, 0); s > most && !strings.HasPrefix(line, "```") {
			best, most = line, s
		}
	}
	words := strings.Fields(strings.Trim(markup.ReplaceAllString(best, ""), "|- \n"))
	most = -1
	for from := range max(len(words), 1) {
		to := min(from+1, len(words))
		for to < len(words) && len(strings.Join(words[from:to+1], " ")) <= excerptBytes {
			to++
		}
		part := strings.Join(words[from:to], " ")
		if s := score(strings.ToLower(part), terms, 0); s > most {
			best, most = strings.Repeat("... ", min(from, 1))+part+strings.Repeat(" ...", min(len(words)-to, 1)), s
		}
	}
	return best
}

// count returns how often a text in lower case has the term.
func (t term) count(text string) float64 {
	n := count(text, t.stems[0])
	for _, other := range t.stems[1:] {
		n += synonymShare * count(text, other)
	}
	return n
}

// count returns how many words of a text in lower case are the stem, with or without an ending.
func count(text, stem string) (n float64) {
	const letters = "abcdefghijklmnopqrstuvwxyz"
	for before, after, ok := strings.Cut(text, stem); ok; before, after, ok = strings.Cut(after, stem) {
		if rest := strings.TrimSuffix(after, strings.TrimLeft(after, letters)); strings.TrimRight(before, letters) == before && (rest == "" || slices.Contains(endings, rest)) {
			n++
		}
	}
	return n
}
