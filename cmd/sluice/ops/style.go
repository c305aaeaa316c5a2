package ops

// Problem is a failure whose remedy depends on the front end.
type Problem int

// The problems for which a Style can give advice.
const (
	NoTopic Problem = iota
	NoGroup
	NotShareGroup
	NoOffsets
	NoSelectedOffsets
	ShareProgressGroup
	NoTransactionalID
	NoTransaction
	UserExists
	LockTooLong
	QueueInUse
	GroupHasMembers
	GroupOfQueue
)

// Style adapts error messages to a front end. The zero value gives messages that name no command or flag.
type Style struct {
	// Warn, if set, shows a warning about a change that has succeeded.
	Warn func(text string)
	// Location follows "does not exist", as in " on localhost:9092".
	Location string
	// Advise returns the remedy for a problem with the named resource.
	Advise func(p Problem, name string) string
	// Quote prepares a name that a client has chosen.
	Quote func(string) string
}

// Advice returns the end of the message about a problem.
func (s Style) Advice(p Problem, name string) string {
	if s.Advise == nil {
		return ""
	}
	return "; " + s.Advise(p, name)
}

// Name returns a name for use in a message.
func (s Style) Name(name string) string {
	if s.Quote == nil {
		return name
	}
	return s.Quote(name)
}

// Command returns the end of a message that names a command, or "" for a front end that has its own controls.
func (s Style) Command(text string) string {
	if s.Advise == nil {
		return ""
	}
	return "; " + text
}
