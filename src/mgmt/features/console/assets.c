/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/console/assets.h"

#include <string.h>

/* clang-format off */
static const unsigned char api_js[] = {
#embed "web/api.js"
};
static const unsigned char app_js[] = {
#embed "web/app.js"
};
static const unsigned char bricks_js[] = {
#embed "web/bricks.js"
};
static const unsigned char cards_js[] = {
#embed "web/cards.js"
};
static const unsigned char charts_js[] = {
#embed "web/charts.js"
};
static const unsigned char client_totals_js[] = {
#embed "web/client_totals.js"
};
static const unsigned char disks_js[] = {
#embed "web/disks.js"
};
static const unsigned char dom_js[] = {
#embed "web/dom.js"
};
static const unsigned char format_js[] = {
#embed "web/format.js"
};
static const unsigned char index_html[] = {
#embed "web/index.html"
};
static const unsigned char jobs_js[] = {
#embed "web/jobs.js"
};
static const unsigned char logo_svg[] = {
#embed "web/logo.svg"
};
static const unsigned char pages_js[] = {
#embed "web/pages.js"
};
static const unsigned char quota_js[] = {
#embed "web/quota.js"
};
static const unsigned char style_css[] = {
#embed "web/style.css"
};
static const unsigned char top_js[] = {
#embed "web/top.js"
};
static const unsigned char top_history_js[] = {
#embed "web/top_history.js"
};
static const unsigned char widgets_js[] = {
#embed "web/widgets.js"
};
/* clang-format on */

#define JAVASCRIPT "text/javascript; charset=utf-8"

static const struct asset assets[] = {
    { "/api.js", JAVASCRIPT, api_js, sizeof(api_js) },
    { "/app.js", JAVASCRIPT, app_js, sizeof(app_js) },
    { "/bricks.js", JAVASCRIPT, bricks_js, sizeof(bricks_js) },
    { "/cards.js", JAVASCRIPT, cards_js, sizeof(cards_js) },
    { "/charts.js", JAVASCRIPT, charts_js, sizeof(charts_js) },
    { "/client_totals.js", JAVASCRIPT, client_totals_js, sizeof(client_totals_js) },
    { "/disks.js", JAVASCRIPT, disks_js, sizeof(disks_js) },
    { "/dom.js", JAVASCRIPT, dom_js, sizeof(dom_js) },
    { "/format.js", JAVASCRIPT, format_js, sizeof(format_js) },
    { "/", "text/html; charset=utf-8", index_html, sizeof(index_html) },
    { "/jobs.js", JAVASCRIPT, jobs_js, sizeof(jobs_js) },
    { "/logo.svg", "image/svg+xml", logo_svg, sizeof(logo_svg) },
    { "/pages.js", JAVASCRIPT, pages_js, sizeof(pages_js) },
    { "/quota.js", JAVASCRIPT, quota_js, sizeof(quota_js) },
    { "/style.css", "text/css; charset=utf-8", style_css, sizeof(style_css) },
    { "/top.js", JAVASCRIPT, top_js, sizeof(top_js) },
    { "/top_history.js", JAVASCRIPT, top_history_js, sizeof(top_history_js) },
    { "/widgets.js", JAVASCRIPT, widgets_js, sizeof(widgets_js) },
};

const struct asset *asset_find(const char *path)
{
    for (size_t i = 0; i < ARRAY_SIZE(assets); i++)
        if (strcmp(assets[i].path, path) == 0)
            return &assets[i];
    return NULL;
}
