// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan_test

import (
	"fmt"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// TestSnapshotStaysUnchanged allows the engine to pass a snapshot by pointer. Forecasts make their snapshots anew, and
// ask the same functions.
func TestSnapshotStaysUnchanged(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := anySituation(t)
		before := fmt.Sprintf("%#v", s.seen)
		expectUnchanged := func(by string) {
			if after := fmt.Sprintf("%#v", s.seen); after != before {
				t.Fatalf("%s has changed the snapshot from\n%s\nto\n%s", by, before, after)
			}
		}

		found, todo := s.decide()
		plan.MaxReadingAge(s.seen, s.policy, s.budget)
		expectUnchanged("deciding or planning")

		decision := plan.Decision{Seen: s.seen, Policy: s.policy, Budget: s.budget, Found: found, Plan: todo}
		for _, action := range todo.Actions {
			_ = decision.AskPermit(action) // any answer will do
		}
		s.seen = decision.Seen
		expectUnchanged("the permit")

		for _, method := range reflect.ValueOf(&s.seen).Methods() {
			if arguments, ok := argumentsFor(method.Type(), &s.seen); ok {
				method.Call(arguments)
			}
		}
		expectUnchanged("a method")
	})
}

// argumentsFor takes each argument from a list of the snapshot, or else makes a zero value. It cannot make a function.
func argumentsFor(method reflect.Type, seen *evidence.Snapshot) (arguments []reflect.Value, ok bool) {
	for wanted := range method.Ins() {
		argument := reflect.Zero(wanted)
		for _, visible := range reflect.VisibleFields(reflect.TypeFor[evidence.Snapshot]()) {
			field := reflect.ValueOf(seen).Elem().FieldByIndex(visible.Index)
			if field.Kind() == reflect.Slice && field.Type().Elem() == wanted && field.Len() > 0 {
				argument = field.Index(0)
			}
		}
		switch {
		case wanted.Kind() == reflect.Func, method.IsVariadic():
			return nil, false
		case wanted.Kind() == reflect.Pointer:
			argument = reflect.New(wanted.Elem())
		}
		arguments = append(arguments, argument)
	}
	return arguments, true
}
