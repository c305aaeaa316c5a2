package health

// Readers says who may read the text and the remedy of a problem when ACLs are on. The others see only its kind.
type Readers uint8

// The readers, from the fewest to all. The rules of Problem apply in addition.
const (
	Administrators Readers = iota // with Describe on the cluster
	Clients                       // with a login
	Public                        // also /readyz and /metrics
)

// Restarts says which restarts a problem makes unsafe.
type Restarts uint8

// The restarts. The zero value is none.
const (
	OwnRestart Restarts = iota + 1 // of the node that reports it, unless it gets another configuration
	AnyRestart
)

// either is the severity of a kind whose problems each have their own.
const either Severity = "error or warning"

// Kind declares a kind of problem.
type Kind struct {
	Name     string
	Severity Severity
	Readers  Readers
	Blocks   Restarts
	// HidesNames withholds the topics and the group too from callers without a login.
	HidesNames bool
	// Page is the page of the manual that solves it.
	Page string
	// Cause and Remedy are Markdown for the reference.
	Cause, Remedy string
}

var kinds = func() map[string]Kind {
	byName := make(map[string]Kind)
	for _, s := range sections {
		for _, k := range s.kinds {
			byName[k.Name] = k
		}
	}
	return byName
}()

// KindOf returns a declaration. A kind of a later release is an error whose text is for administrators.
func KindOf(name string) Kind {
	if k, ok := kinds[name]; ok {
		return k
	}
	return Kind{Name: name, Severity: Error, Page: "reference/health"}
}
