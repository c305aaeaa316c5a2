package rules

import "fmt"

// Code is an error_code of the registry API. Its first three digits are the HTTP status.
type Code int

// The error codes.
const (
	BadRequest         Code = 400
	Forbidden          Code = 40301
	NoRoute            Code = 404
	NoSubject          Code = 40401
	NoVersion          Code = 40402
	NoSchema           Code = 40403
	SubjectDeleted     Code = 40404
	SubjectNotDeleted  Code = 40405
	VersionDeleted     Code = 40406
	VersionNotDeleted  Code = 40407
	NoConfig           Code = 40408
	NoMode             Code = 40409
	Incompatible       Code = 409
	InvalidSchema      Code = 42201
	InvalidVersion     Code = 42202
	InvalidLevel       Code = 42203
	InvalidMode        Code = 42204
	NotPermitted       Code = 42205
	StillReferenced    Code = 42206
	InvalidSubject     Code = 42208
	TooLarge           Code = 42209
	ContextNotEmpty    Code = 42211
	StoreFailed        Code = 50001
	TimedOut           Code = 50002
	NoActiveController Code = 50004
)

// Status returns the HTTP status of the code.
func (c Code) Status() int {
	for c > 999 {
		c /= 10
	}
	return int(c)
}

// Error is the body of an error response. Java clients fail on any further field.
type Error struct {
	Code    Code   `json:"error_code"`
	Message string `json:"message"`
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// Errorf returns an *Error.
func Errorf(code Code, format string, args ...any) error {
	return &Error{code, fmt.Sprintf(format, args...)}
}

func errNoSubject(subject string) error { return Errorf(NoSubject, "Subject '%s' not found.", subject) }
