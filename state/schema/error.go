package schema

import (
	"errors"
	"fmt"
)

// Code is the error code that clients of a schema registry see.
type Code int

// The error codes of the registry itself.
const (
	UnknownSubject        Code = 40401
	UnknownVersion        Code = 40402
	UnknownSchema         Code = 40403
	SubjectSoftDeleted    Code = 40404
	SubjectNotSoftDeleted Code = 40405
	VersionSoftDeleted    Code = 40406
	VersionNotSoftDeleted Code = 40407
	NoOwnLevel            Code = 40408
	NoOwnMode             Code = 40409
	Incompatible          Code = 409
	InvalidSchema         Code = 42201
	InvalidVersion        Code = 42202
	InvalidLevel          Code = 42203
	InvalidMode           Code = 42204
	NotPermitted          Code = 42205
	StillReferenced       Code = 42206
	InvalidSubject        Code = 42208
	SchemaTooLarge        Code = 42209
)

// The error codes of the HTTP API and of the registry's log.
const (
	BadRequest   Code = 400
	UnknownPath  Code = 404
	BodyTooLarge Code = 413
	Busy         Code = 429
	NoLogin      Code = 40101
	Denied       Code = 40301
	LogFailed    Code = 50001
	TimedOut     Code = 50002
	Starting     Code = 50301
)

// Status returns the HTTP status for the code.
func (c Code) Status() int {
	if c < 1000 {
		return int(c)
	}
	return int(c) / 100
}

// Error is an error with a Code. Every error of this package is one, except those of Apply.
type Error struct {
	Code    Code   `json:"error_code"`
	Message string `json:"message"` // what is wrong, why, and what to try
}

// Refuse returns an *Error with a message of at most 4,000 characters.
func Refuse(code Code, format string, args ...any) error {
	return &Error{code, fmt.Sprintf("%.4000s", fmt.Sprintf(format, args...))}
}

// CodeOf returns the code of the *Error that err wraps, or 0 if there is none.
func CodeOf(err error) Code {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return 0
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }
