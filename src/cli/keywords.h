/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Arguments of the form KEYWORD VALUE, in any order. */
#pragma once

#include "cli/order.h"

/* Puts the pairs from args[from] on into the request. keywords ends with NULL. false: a keyword is
 * unknown, repeated or without a value, and that was said. */
must_check bool keywords_take(struct order *order, unsigned from, const char *const *keywords);
/* Makes the request's field of that name, if it has one, an absolute path. */
void keyword_make_absolute(struct order *order, const char *keyword);
/* After a word that is none of the choices: names the nearest, or else all. */
void word_hint(const char *word, const char *const *choices);
