// SPDX-License-Identifier: LGPL-2.1-or-later
// Lists the sections that have all words of ?q=, with a preference for the guide.
"use strict";

const RESULTS_MAX = 30;
const EXCERPT_LENGTH = 240;
const BOOSTS = { guide: 4, reference: 2 };

function search(text) {
    const sections = searchIndex.docs.filter(section => section.location.includes("#"));
    lunr.tokenizer.separator = /\W+/;
    const index = lunr(builder => {
        builder.field("title", { boost: 5 });
        builder.field("text");
        sections.forEach((section, id) => {
            builder.add({ ...section, id }, { boost: BOOSTS[section.location.split("/")[0]] });
        });
    });
    // Not lunr's query syntax: a pasted error message has colons and hyphens.
    const words = lunr.tokenizer(text).filter(lunr.stopWordFilter);
    if (!words.length)
        return [];
    return index.query(query => query.term(words, { presence: lunr.Query.presence.REQUIRED }))
        .map(match => sections[match.ref]);
}

function element(name, properties) {
    return Object.assign(document.createElement(name), properties);
}

function result(section, text) {
    const page = searchIndex.docs.find(one => one.location === section.location.split("#")[0]);
    const title = page.title === section.title ? page.title : `${page.title}: ${section.title}`;
    const start = Math.max(section.text.toLowerCase().indexOf(text.toLowerCase()), 0);
    const excerpt = section.text.slice(start, start + EXCERPT_LENGTH).replace(/ \S*$/, " ...");
    const article = element("article");
    article.append(element("a", { href: section.location, textContent: title }),
                   element("p", { textContent: excerpt }));
    return article;
}

const text = new URLSearchParams(location.search).get("q") ?? "";
const found = search(text);
document.querySelector("input").value = text;
document.querySelector("[role=status]").textContent = `Sections found: ${found.length}`;
document.querySelector("main").append(...found.slice(0, RESULTS_MAX).map(one => result(one, text)));
