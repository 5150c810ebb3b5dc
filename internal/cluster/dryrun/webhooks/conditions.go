// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package webhooks

import (
	"regexp"
	"slices"
	"strings"
)

// This file evaluates the part of CEL in which exemptions are written: who asks, and for which object. Everything else has an
// unknown value. Kubernetes' own evaluator would take 15 MiB in every manager. TestConditionsAgreeWithAPIServer compares the two.

// A value is a bool, a string, a []string, a map[string]string, fields, absent, or nil if it is unknown.
type value = any

// fields are the known fields of an object. Other fields may exist.
type fields map[string]value

// absent is the value of a key that a map does not have.
type absent struct{}

// token matches a string, a word, an operator of two signs, or any other sign.
var token = regexp.MustCompile(`'[^']*'|"[^"]*"|\w+|&&|\|\||[=!]=|\S`)

// maxTokens bounds the depth of the recursion.
const maxTokens = 4096

// evaluate returns the result of a match condition, and whether it is known.
func evaluate(expression string, variables fields) (result, known bool) {
	e := evaluator{tokens: token.FindAllString(expression, -1), variables: variables}
	if strings.Contains(expression, `\`) || len(e.tokens) > maxTokens {
		return false, false
	}
	result, known = e.or().(bool)
	return result, known && !e.failed && len(e.tokens) == 0
}

type evaluator struct {
	tokens    []string
	variables fields
	// failed is true after syntax that is not understood.
	failed bool
}

func (e *evaluator) next() (first string) {
	if len(e.tokens) == 0 {
		e.failed = true
		return ""
	}
	first, e.tokens = e.tokens[0], e.tokens[1:]
	return first
}

func (e *evaluator) accept(want string) bool {
	return len(e.tokens) > 0 && e.tokens[0] == want && e.next() == want
}

func (e *evaluator) or() value  { return e.chain("||", true, e.and) }
func (e *evaluator) and() value { return e.chain("&&", false, e.relation) }

// chain evaluates the operands of a logical operator. One with the decisive value decides, whatever the others are.
func (e *evaluator) chain(operator string, decisive bool, operand func() value) value {
	left := operand()
	for e.accept(operator) {
		if right := operand(); left == decisive || right == decisive {
			left = decisive
		} else if right != !decisive {
			left = nil
		}
	}
	return left
}

func (e *evaluator) relation() value {
	left := e.unary()
	switch {
	case e.accept("=="):
		return equal(left, e.unary())
	case e.accept("!="):
		return not(equal(left, e.unary()))
	case e.accept("in"):
		return contains(e.unary(), left)
	default:
		return left
	}
}

func (e *evaluator) unary() value {
	if e.accept("!") {
		return not(e.unary())
	}
	for result := e.primary(); ; {
		switch {
		case e.accept("["):
			result = member(result, only(e.until("]")))
		case e.accept("."):
			if name := e.next(); e.accept("(") {
				result = call(result, name, only(e.until(")")))
			} else {
				result = member(result, name)
			}
		default:
			return result
		}
	}
}

func (e *evaluator) primary() value {
	switch first := e.next(); {
	case first == "(":
		return only(e.until(")"))
	case first == "[":
		return listOf(e.until("]"))
	case first == "true", first == "false":
		return first == "true"
	case len(first) > 1 && (first[0] == '"' || first[0] == '\''):
		return first[1 : len(first)-1]
	case e.accept("("):
		if argument := only(e.until(")")); first == "has" && argument != nil {
			return argument != absent{}
		}
		return nil
	default:
		return e.variables[first]
	}
}

// until evaluates expressions that commas separate, up to a closing bracket.
func (e *evaluator) until(closing string) (values []value) {
	for !e.failed && !e.accept(closing) {
		e.failed = len(values) > 0 && !e.accept(",")
		values = append(values, e.or())
	}
	return values
}

func only(values []value) value {
	if len(values) != 1 {
		return nil
	}
	return values[0]
}

func listOf(values []value) value {
	var list []string
	for _, v := range values {
		text, known := v.(string)
		if !known {
			return nil
		}
		list = append(list, text)
	}
	return list
}

func not(v value) value {
	if is, known := v.(bool); known {
		return !is
	}
	return nil
}

func equal(left, right value) value {
	for _, side := range []value{left, right} {
		switch side.(type) {
		case string, bool:
		default:
			return nil
		}
	}
	return left == right
}

func contains(collection, element value) value {
	text, known := element.(string)
	if list, isList := collection.([]string); isList && known {
		return slices.Contains(list, text)
	}
	if found := member(collection, element); found != nil {
		return found != absent{}
	}
	return nil
}

func member(of, key value) value {
	name, known := key.(string)
	if !known {
		return nil
	}
	switch of := of.(type) {
	case fields:
		return of[name]
	case map[string]string:
		if text, found := of[name]; found {
			return text
		}
		return absent{}
	default:
		return nil
	}
}

var methods = map[string]func(text, part string) bool{
	"startsWith": strings.HasPrefix, "endsWith": strings.HasSuffix, "contains": strings.Contains,
}

func call(receiver value, method string, argument value) value {
	text, isText := receiver.(string)
	if part, known := argument.(string); isText && known && methods[method] != nil {
		return methods[method](text, part)
	}
	return nil
}
