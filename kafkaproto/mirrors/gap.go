package mirrors

// Gap is something that clients depend on and that has not arrived from the source.
type Gap struct {
	// Name is KIND, or KIND:SUBJECT for a topic or group. Request.Accept takes either form.
	Name   string `json:"name"`
	Topic  string `json:"topic,omitempty"`
	Group  string `json:"group,omitempty"`
	Text   string `json:"text"`
	Remedy string `json:"remedy"`
	// Waiting is true for lag, which a promotion waits for.
	Waiting bool `json:"waiting"`
	// Acceptable is true if Request.Accept can waive the gap, and Accepted if it did.
	Acceptable bool `json:"acceptable"`
	Accepted   bool `json:"accepted"`
}

// String returns the subject, the text and the remedy.
func (g Gap) String() string {
	return Note{Topic: g.Topic, Group: g.Group, Text: g.Text + "; " + g.Remedy}.String()
}
