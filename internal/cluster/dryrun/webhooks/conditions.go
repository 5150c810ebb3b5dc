// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package webhooks

import (
	"sync"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/types"
	"github.com/google/cel-go/common/types/ref"
	"github.com/google/cel-go/interpreter"
	"k8s.io/utils/lru"
)

// This file evaluates match conditions for a request of which only a part is known. What is not known is an error to CEL, whose
// && and || ignore an error beside a decisive operand. TestConditionsAgreeWithAPIServer compares the results with Kubernetes'.

const (
	// maxCost limits the steps of one evaluation. An exemption takes a few dozen.
	maxCost = 10_000
	// maxPrograms limits the expressions that are kept compiled.
	maxPrograms = 256
)

var (
	environment = sync.OnceValues(func() (*cel.Env, error) { return cel.NewEnv(cel.OptionalTypes()) })
	programs    = lru.New(maxPrograms)
)

// evaluate returns the result of a match condition, and whether it is known.
func evaluate(expression string, variables map[string]any) (result, known bool) {
	kept, found := programs.Get(expression)
	if !found {
		kept = compile(expression)
		programs.Add(expression, kept)
	}
	program, valid := kept.(cel.Program)
	if !valid {
		return false, false
	}
	value, _, err := program.Eval(variables)
	return value == types.True, err == nil && value.Type() == types.BoolType
}

// compile returns nil for an expression that cannot be compiled.
func compile(expression string) cel.Program {
	env, err := environment()
	if err != nil {
		return nil
	}
	parsed, issues := env.Parse(expression)
	if issues.Err() != nil {
		return nil
	}
	program, err := env.Program(parsed, cel.CostLimit(maxCost))
	if err != nil {
		return nil
	}
	return program
}

// fields are the known fields of an object. One that is known to be unset is nil.
type fields map[string]any

// partial is an object of which only some fields are known. Every other question about it gives the embedded error, also has().
type partial struct {
	ref.Val
	known fields
}

func partly(known fields) partial { return partial{types.NewErr("only partly known"), known} }

// Equal ends the evaluation, because != would take an error for "not equal".
func (partial) Equal(ref.Val) ref.Val {
	panic(interpreter.EvalCancelledError{Message: "an object is only partly known"})
}

// IsSet implements traits.FieldTester.
func (p partial) IsSet(field ref.Val) ref.Val {
	name, _ := field.Value().(string)
	if value, known := p.known[name]; known {
		return types.Bool(value != nil)
	}
	return types.NewErr("%v is not known", field)
}

// Get implements traits.Indexer.
func (p partial) Get(field ref.Val) ref.Val {
	name, _ := field.Value().(string)
	if value := p.known[name]; value != nil {
		return types.DefaultTypeAdapter.NativeToValue(value)
	}
	return types.NewErr("%v has no known value", field)
}
