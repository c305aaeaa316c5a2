package host

import "errors"

// ErrPortConflict is wrapped by the error of a start that failed because two of the node's own addresses overlap.
var ErrPortConflict = errors.New("conflicting listeners")
